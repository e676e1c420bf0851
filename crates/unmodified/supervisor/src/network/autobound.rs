//! Deterministic aliases for the random names that the kernel gives Unix sockets. See "Autobind feature" in unix(7).

use std::collections::BTreeMap;

use crate::network::Network;

/// A name has five hex digits, which also bounds the tables.
const NAME_COUNT: u32 = 1 << 20;
/// It is far from the names that a program would choose itself.
const FIRST_ALIAS: u32 = 0xa_7c00;

/// The names are without their leading NUL.
#[derive(Default)]
pub(super) struct AutoboundNames {
    /// Whether a program has set `SO_PASSCRED`, with which connecting or sending binds a socket.
    has_used_passcred: bool,
    count: u32,
    aliases: BTreeMap<Vec<u8>, Vec<u8>>,
    real_names: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Network {
    pub fn has_used_passcred(&self) -> bool {
        self.autobound.has_used_passcred
    }

    pub fn note_passcred(&mut self) {
        self.autobound.has_used_passcred = true;
    }

    /// Gives the next alias to a name that the kernel has chosen.
    pub fn add_autobound_name(&mut self, real: &[u8]) {
        let alias = format!("{:05x}", (FIRST_ALIAS + self.autobound.count) % NAME_COUNT).into_bytes();
        self.autobound.count = (self.autobound.count + 1) % NAME_COUNT;
        // The kernel may reuse the name of a closed socket.
        if let Some(stale) = self.autobound.aliases.insert(real.to_vec(), alias.clone())
            && self.real_autobound_name(&stale) == Some(real)
        {
            self.autobound.real_names.remove(&stale);
        }
        self.autobound.real_names.insert(alias, real.to_vec());
    }

    pub fn has_autobound_names(&self) -> bool {
        !self.autobound.aliases.is_empty()
    }

    pub fn autobound_alias(&self, real: &[u8]) -> Option<&[u8]> {
        self.autobound.aliases.get(real).map(Vec::as_slice)
    }

    pub fn real_autobound_name(&self, alias: &[u8]) -> Option<&[u8]> {
        self.autobound.real_names.get(alias).map(Vec::as_slice)
    }
}
