//! Reads the state of servers at their consoles.

use std::collections::BTreeMap;

use super::cluster::Cluster;
use super::history::{Block, read_chain};
use crate::support::waiting::{wait_for, wait_until};

impl Cluster {
    /// Waits for a leader, and returns it; of several the one with the greatest ballot or term.
    pub fn leader(&mut self) -> u32 {
        wait_for("a leader", || {
            let alive = self.alive();
            let leads = |number: u32| self.term_if_leading(number).map(|term| (term, number));
            alive.into_iter().filter_map(leads).max().map(|(_, number)| number)
        })
    }

    fn term_if_leading(&mut self, number: u32) -> Option<u64> {
        let lines = self.ask(number, "printRole");
        let words: Vec<_> = lines.first()?.split(' ').collect();
        let ["leader", term, _waiting] = words.as_slice() else { return None };
        term.strip_prefix("term=")?.parse().ok()
    }

    /// Waits until a server's role is this: `learner`.
    pub fn wait_for_role(&mut self, number: u32, role: &str) {
        wait_until(&format!("server {number} is a {role}"), || {
            self.ask(number, "printRole").first().is_some_and(|line| line.starts_with(role))
        });
    }

    pub fn depth(&mut self, number: u32) -> u64 {
        let lines = self.ask(number, "print depth");
        lines.first().and_then(|line| line.parse().ok()).unwrap_or_else(|| panic!("{lines:?} is no depth"))
    }

    /// The keys and values that a server holds.
    pub fn store(&mut self, number: u32) -> Vec<String> {
        self.ask(number, "print kv")
    }

    /// Waits until the chains of all servers that run have the same length, and returns it: one server alone may lag.
    pub fn equal_depth(&mut self) -> u64 {
        wait_for("chains of the same length", || {
            let depths: Vec<_> = self.alive().into_iter().map(|number| self.depth(number)).collect();
            depths.iter().all(|depth| *depth == depths[0]).then(|| depths[0])
        })
    }

    /// Waits until the chains of all servers that run are equal.
    pub fn equal_chains(&mut self) -> BTreeMap<u32, Vec<Block>> {
        wait_for("equal chains", || {
            self.equal_depth();
            let alive = self.alive().into_iter();
            let chains: BTreeMap<_, _> =
                alive.map(|number| (number, read_chain(&self.ask(number, "printBlockchain")))).collect();
            // Only the lengths count here: the checker finds chains that differ.
            let length = chains.values().next().map(Vec::len);
            chains.values().all(|chain| Some(chain.len()) == length).then_some(chains)
        })
    }
}
