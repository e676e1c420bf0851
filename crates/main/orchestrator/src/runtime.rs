//! The ways to run a node, and what each of them supports.
//!
//! [`Runtime::capabilities`] is the only place that knows the latter, and the table in `docs/programs/virtual-time.md` is
//! generated from it. Deliberately missing: the choice of a runtime, which is up to the spawner.
//!
//! To add a way to run a node:
//! 1. Add a variant and its capabilities here.
//! 2. Implement the trait `Host` for it in splitbrain-process.
//! 3. Regenerate that table, as `CONTRIBUTING.md` describes.

/// How a node runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Runtime {
    /// A state machine inside the master.
    #[default]
    InMemory,
    /// A process that speaks the node protocol itself.
    Lockstep,
    /// A Maelstrom program under the supervisor.
    Supervised,
    /// A Maelstrom program whose interpreter has loaded a module that provides virtual time.
    Shim,
    /// A Maelstrom program in real time.
    RealTime,
    /// A TCP or UDP program under the supervisor, which emulates its sockets.
    SupervisedSockets,
    /// A TCP or UDP program in real time, in a network namespace with a TUN device.
    TunDevice,
}

/// What a [`Runtime`] supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capabilities {
    /// The node reports its writes and its state, and executes a repeated request only once.
    pub node_protocol: bool,
    /// The node gets its clock from the master, and works only in steps.
    pub virtual_time: bool,
    /// The master sees the node's syscalls. The node has a date, assertions, stalls and disk calls.
    pub supervisor: bool,
    /// The node has its own network, in which commands can run.
    pub network: bool,
}

impl Runtime {
    /// All runtimes.
    pub const ALL: [Self; 7] = [
        Self::InMemory,
        Self::Lockstep,
        Self::Supervised,
        Self::Shim,
        Self::RealTime,
        Self::SupervisedSockets,
        Self::TunDevice,
    ];

    /// Returns what nodes with this runtime support.
    #[must_use]
    #[inline]
    pub const fn capabilities(self) -> Capabilities {
        const NONE: Capabilities =
            Capabilities { node_protocol: false, virtual_time: false, supervisor: false, network: false };
        match self {
            Self::InMemory | Self::Lockstep => Capabilities { node_protocol: true, virtual_time: true, ..NONE },
            Self::Supervised => Capabilities { virtual_time: true, supervisor: true, ..NONE },
            Self::Shim => Capabilities { virtual_time: true, ..NONE },
            Self::RealTime => NONE,
            Self::SupervisedSockets => Capabilities { virtual_time: true, supervisor: true, network: true, ..NONE },
            Self::TunDevice => Capabilities { network: true, ..NONE },
        }
    }
}
