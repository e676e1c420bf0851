//! Says which connections between servers are missing.

use crate::explanation::facts::{Explainer, ServersNeeded};
use crate::explanation::journal::ClosedPort;

impl Explainer<'_> {
    /// Returns what has kept the servers from exchanging messages, for a failure that is about no single operation.
    pub fn describe_all_connections(&self) -> Vec<String> {
        let last_operation = self.journal.operations().iter().rev().find_map(|record| record.begun);
        let last_operation = last_operation.map_or(0, |begun| begun.event);
        let facts =
            [self.describe_silence(), self.describe_closed_port(0), self.describe_unconnected_restart(last_operation)];
        facts.into_iter().flatten().collect()
    }

    /// Returns what has kept the servers from exchanging messages since an event.
    pub(super) fn describe_connections(&self, since: u64) -> Vec<String> {
        let facts =
            [self.describe_silence(), self.describe_closed_port(since), self.describe_unconnected_restart(since)];
        facts.into_iter().flatten().collect()
    }

    /// Says that servers which promise to agree have exchanged no message, although a client has written.
    fn describe_silence(&self) -> Option<String> {
        let must_communicate = self.members.len() > 1 && self.needed != ServersNeeded::Unknown;
        let has_written = self.journal.operations().iter().any(|record| record.written_value().is_some());
        let is_unexpected = must_communicate && has_written && self.are_programs_silent;
        is_unexpected.then(|| "no server has sent a message to another in this run".to_owned())
    }

    /// Names a port that has refused a server since an event, and has never accepted one.
    fn describe_closed_port(&self, since: u64) -> Option<String> {
        let ClosedPort { server, port, caller } = self.journal.closed_port(since)?;
        Some(format!("{server} has refused {caller} at port {port}, and has never accepted a server there"))
    }

    /// Names a server that was restarted before an event, and has had connections with servers only before that.
    fn describe_unconnected_restart(&self, before: u64) -> Option<String> {
        self.members.iter().find_map(|server| {
            let restart = self.journal.faults.last_restart(*server).filter(|restart| restart.event < before)?;
            let is_unconnected = self.journal.last_connection(*server)? < restart.event;
            let at = restart.at.in_words();
            is_unconnected
                .then(|| format!("{server} has had no connection with another server since its restart at {at}"))
        })
    }
}
