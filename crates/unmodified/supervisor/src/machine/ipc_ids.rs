//! The virtual ids of System V objects. They count from 0 for each kind, in the order in which a node
//! first sees them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpcKind {
    SharedMemory,
    Semaphores,
    Messages,
}

/// For each kind, the objects in the order of their virtual ids.
#[derive(Default)]
pub struct IpcIds(pub [Vec<IpcObject>; 3]);

#[derive(Clone, Copy)]
pub struct IpcObject {
    pub real_id: i32,
    /// When the node first saw it, in seconds since 1970. This stands for all its times.
    pub date: u64,
    pub is_removed: bool,
}
