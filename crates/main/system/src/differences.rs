//! Says how the stores or the chains of servers differ.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeName, counted};
use splitbrain_core::ledger::BlockRecord;
use splitbrain_core::store::Value;
use splitbrain_orchestrator::{Quoted, ShownBlock};

use crate::inspection::{StoreEntries, group_equal, names, quoted};

/// Returns each key that differs, with its values and the servers that have them.
pub fn differing_keys(stores: &[(Vec<NodeName>, StoreEntries)]) -> Vec<String> {
    let by_key = |(servers, store): &'_ (Vec<NodeName>, StoreEntries)| {
        (servers.clone(), store.iter().cloned().collect::<BTreeMap<_, _>>())
    };
    let stores: Vec<_> = stores.iter().map(by_key).collect();
    let keys: BTreeSet<_> = stores.iter().flat_map(|(_, store)| store.keys()).collect();
    let mut lines = Vec::new();
    for key in keys {
        let mut values = Vec::new();
        for (servers, store) in &stores {
            values.extend(servers.iter().map(|server| (*server, store.get(key))));
        }
        values.sort_unstable_by_key(|(server, _)| *server);
        let values = group_equal(values);
        if values.len() > 1 {
            let values: Vec<_> = values.iter().map(|(servers, value)| value_on_servers(*value, servers)).collect();
            lines.push(format!("key `{}` is {}", Quoted::value(key), values.join(" and ")));
        }
    }
    lines
}

fn value_on_servers(value: Option<&Value>, servers: &[NodeName]) -> String {
    match value {
        Some(value) => format!("`{}` on {}", Quoted::value(&value.canonical().to_string()), names(servers)),
        None => format!("missing on {}", names(servers)),
    }
}

/// Returns the length of each chain, and the first block in which the chains differ.
pub fn differing_blocks(chains: &[(Vec<NodeName>, Vec<ShownBlock>)]) -> Vec<String> {
    let mut lines: Vec<_> =
        chains.iter().map(|(servers, chain)| format!("{}: {}", names(servers), blocks(chain))).collect();
    let longest = chains.iter().map(|(_, chain)| chain.len()).max().unwrap_or(0);
    let differs = |index: &usize| chains.windows(2).any(|pair| pair[0].1.get(*index) != pair[1].1.get(*index));
    let Some(index) = (0..longest).find(differs) else { return lines };
    for (servers, chain) in chains {
        lines.push(match chain.get(index) {
            Some(ShownBlock::Record(BlockRecord { height, operation, client, request, .. })) => {
                format!("block {height} on {}: `{}` ({client}, request {request})", names(servers), quoted(operation))
            }
            // Heights count from 1.
            Some(ShownBlock::Text(text)) => {
                format!("block {} on {}: `{}`", index + 1, names(servers), Quoted::value(text))
            }
            None => format!("no block {} on {}", index + 1, names(servers)),
        });
    }
    lines
}

/// Returns the length of a chain in words.
pub fn blocks(chain: &[ShownBlock]) -> String {
    counted(chain.len() as u64, "block")
}
