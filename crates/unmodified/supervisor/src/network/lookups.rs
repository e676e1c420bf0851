//! Resolves the names of nodes: what a program finds in `/etc/hosts`, and what the name server tells it.
//!
//! A file can neither fail nor be slow, and resolvers cache it. So during a fault it has only the node's own names, as
//! in a pod, and it never has a server that has moved. Programs then turn to the name server.

use std::fs;
use std::net::IpAddr;

use splitbrain_container::{answer_packet, refuse_packet};
use splitbrain_core::addresses::is_moved;
use splitbrain_core::fault::LookupFault;
use splitbrain_core::wire::supervisor::{Observation, SupervisorEvent};

use crate::network::Network;
use crate::time::{MICROSECOND, Nanoseconds};

/// The most responses that wait. Further questions are dropped, as by a name server that is overloaded.
const MAX_DELAYED: usize = 4_096;

/// The state of a node's lookups.
pub(super) struct Lookups {
    fault: LookupFault,
    has_reported_hit: bool,
    /// The responses of a slow name server, each with the time at which it arrives.
    delayed: Vec<(Nanoseconds, Vec<u8>)>,
}

impl Lookups {
    pub fn new(fault: LookupFault) -> Self {
        Self { fault, has_reported_hit: false, delayed: Vec::new() }
    }

    pub fn set_fault(&mut self, fault: LookupFault) {
        self.fault = fault;
        self.has_reported_hit = false;
    }

    pub fn next_deadline(&self) -> Option<Nanoseconds> {
        self.delayed.iter().map(|(time, _)| *time).min()
    }
}

impl Network {
    /// Returns the text of the node's `/etc/hosts`.
    pub fn hosts_file(&self) -> String {
        let hosts = fs::read_to_string(&self.config.hosts).unwrap_or_default();
        let own = self.config.address;
        let is_listed = |line: &&str| {
            let address = match line.split(' ').next().and_then(|address| address.parse().ok()) {
                Some(IpAddr::V4(address)) => address,
                Some(IpAddr::V6(address)) if address.is_loopback() => own,
                // The address of a node ends with its IPv4 address.
                Some(IpAddr::V6(address)) => (address.to_bits() as u32).into(),
                None => own,
            };
            address == own || address.is_loopback() || self.lookups.fault == LookupFault::Heal && !is_moved(address)
        };
        hosts.split_inclusive('\n').filter(is_listed).collect()
    }

    /// Takes a packet if it is a question for the name server. Returns whether it is.
    pub(super) fn ask_name_server(&mut self, packet: &[u8], now: Nanoseconds) -> bool {
        let response = match self.lookups.fault {
            LookupFault::Fail => refuse_packet(packet),
            LookupFault::Heal | LookupFault::Slow(_) => answer_packet(packet, &self.config.hosts),
        };
        let Some(response) = response else { return false };
        match self.lookups.fault {
            LookupFault::Slow(_) if self.lookups.delayed.len() == MAX_DELAYED => {}
            LookupFault::Slow(by) => {
                self.lookups.delayed.push((now.saturating_add(by.0.saturating_mul(MICROSECOND)), response));
            }
            LookupFault::Heal | LookupFault::Fail => self.stack.receive_packet(&response),
        }
        if self.lookups.fault != LookupFault::Heal && !self.lookups.has_reported_hit {
            self.lookups.has_reported_hit = true;
            self.report(SupervisorEvent::Observed(Observation::LookupHit));
        }
        true
    }

    /// Gives the stack the responses of a slow name server that are due.
    pub(super) fn receive_delayed_lookups(&mut self, now: Nanoseconds) {
        for (_, response) in self.lookups.delayed.extract_if(.., |(time, _)| *time <= now) {
            self.stack.receive_packet(&response);
        }
    }
}
