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
pub struct IpcIds([Vec<IpcObject>; 3]);

impl IpcIds {
    /// Returns the objects of a kind, indexed by their virtual ids. Removed ones keep their ids.
    pub fn objects(&self, kind: IpcKind) -> &[IpcObject] {
        &self.0[kind as usize]
    }

    /// Returns the virtual id of an object. One that is new to the node gets the next id, and `date`.
    pub fn register(&mut self, kind: IpcKind, real_id: i32, date: u64) -> usize {
        let objects = &mut self.0[kind as usize];
        if let Some(id) = objects.iter().rposition(|object| object.real_id == real_id) {
            return id;
        }
        objects.push(IpcObject { real_id, date, is_removed: false });
        objects.len() - 1
    }

    pub fn mark_removed(&mut self, kind: IpcKind, id: usize) {
        self.0[kind as usize][id].is_removed = true;
    }

    pub fn highest_in_use(&self, kind: IpcKind) -> Option<usize> {
        self.objects(kind).iter().rposition(|object| !object.is_removed)
    }
}

#[derive(Clone, Copy)]
pub struct IpcObject {
    pub real_id: i32,
    /// When the node first saw it, in seconds since 1970. This stands for all its times.
    pub date: u64,
    pub is_removed: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_count_per_kind_and_are_not_reused() {
        let mut ids = IpcIds::default();
        assert_eq!(ids.register(IpcKind::Messages, 70, 0), 0);
        assert_eq!(ids.register(IpcKind::Messages, 70, 0), 0);
        assert_eq!(ids.register(IpcKind::Semaphores, 80, 0), 0);
        ids.mark_removed(IpcKind::Messages, 0);
        assert_eq!(ids.highest_in_use(IpcKind::Messages), None);
        assert_eq!(ids.register(IpcKind::Messages, 90, 0), 1);
    }
}
