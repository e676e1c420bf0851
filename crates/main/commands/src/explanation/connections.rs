//! Says which connections between servers are missing.

use crate::explanation::facts::Explainer;
use crate::explanation::journal::ClosedPort;

impl Explainer<'_> {
    /// Returns a line for a port that has only refused servers, if it has done so since an event. Another line names a
    /// server that has lost its connections for good in a restart.
    pub(super) fn describe_connections(&self, since: u64) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(ClosedPort { server, port, caller }) = self.journal.closed_port(since) {
            lines.push(format!("{server} has refused {caller} at port {port}, and has never accepted a server there"));
        }
        for server in &self.members {
            if let Some(restart) = self.journal.faults.last_restart(*server)
                && self.journal.last_connection(*server).is_some_and(|connection| connection < restart.event)
                && restart.event < since
            {
                let at = restart.at;
                lines.push(format!("{server} has had no connection with another server since its restart at {at} s"));
                break;
            }
        }
        lines
    }
}
