//! The user that a script names for its nodes. It has the same name, ids and home, whoever runs the master.
//!
//! A user namespace maps the master's user to it, so it has that user's access to the files of the host.
//!
//! Deliberately missing: a second user. Only root could map more than one id, and then a run would depend on who starts
//! it.

/// The home of a [`NodeUser`].
pub const HOME_FOLDER: &str = "/run/splitbrain/home";
const ROOT: &str = "root";
/// The uid and gid of every user but root.
const ORDINARY_ID: u32 = 1_000;
/// Every Linux system has this account, and servers look it up.
const NOBODY: (&str, u32) = ("nobody", 65_534);

/// The only user of a node. Its group has the same name and id.
#[derive(Clone, Copy, Debug)]
pub struct NodeUser<'a> {
    /// The login name.
    pub name: &'a str,
}

impl NodeUser<'_> {
    /// Returns the uid, which is also the gid.
    #[must_use]
    pub fn id(&self) -> u32 {
        if self.name == ROOT { 0 } else { ORDINARY_ID }
    }

    /// Returns the environment variables that `login` would set.
    #[must_use]
    pub fn variables(&self) -> [(&'static str, &str); 3] {
        [("HOME", HOME_FOLDER), ("LOGNAME", self.name), ("USER", self.name)]
    }

    /// Returns the content of `/etc/passwd`.
    #[must_use]
    pub fn passwd(&self) -> String {
        let home = |id| if id == self.id() { HOME_FOLDER } else { "/nonexistent" };
        self.accounts().map(|(name, id)| format!("{name}:x:{id}:{id}:{name}:{}:/bin/sh\n", home(id))).collect()
    }

    /// Returns the content of `/etc/group`.
    #[must_use]
    pub fn group(&self) -> String {
        self.accounts().map(|(name, id)| format!("{name}:x:{id}:\n")).collect()
    }

    fn accounts(&self) -> impl Iterator<Item = (&str, u32)> {
        let others = [(ROOT, 0), NOBODY].into_iter().filter(|(name, _)| *name != self.name);
        [(self.name, self.id())].into_iter().chain(others)
    }
}
