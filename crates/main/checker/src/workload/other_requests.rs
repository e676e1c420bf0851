//! Classifies the requests from outside a workload, such as those of the script, that may have changed its keys.

use std::collections::BTreeSet;

use serde_json::Value as Json;
use splitbrain_core::store::Operation;

use crate::history::{Call, CallOutcome, Moment, Request};

/// The requests of other clients that may have changed keys of a workload.
#[derive(Default)]
pub(super) struct OtherRequests {
    /// Those that the workload could have made. Their order among its own is not known, so each may take effect at any
    /// time, or never.
    pub alike: Vec<Call>,
    /// The keys of all others. What servers say about these keys proves nothing.
    pub keys: BTreeSet<u64>,
}

impl OtherRequests {
    /// Classifies the requests for keys from `first_key` on. `is_alike` says whether the workload could have made one.
    pub fn of(others: &[Call], first_key: u64, is_alike: impl Fn(&Call) -> bool) -> Self {
        let mut requests = Self::default();
        for call in others.iter().filter(|call| may_have_written(call)) {
            let keys = numeric_keys(call, first_key);
            if keys.is_empty() {
                continue;
            }
            if is_alike(call) {
                requests.alike.push(Call { outcome: CallOutcome::Unknown, begun: Moment::default(), ..call.clone() });
            } else {
                requests.keys.extend(keys);
            }
        }
        requests
    }
}

fn may_have_written(call: &Call) -> bool {
    let is_read = matches!(call.request, Request::Operation(Operation::Get { .. })) || call.kind() == "read";
    !is_read && !matches!(call.outcome, CallOutcome::Refused(_))
}

/// Returns the keys of a call that are numbers from `first_key` on. A server may treat `"7"` like `7`, so both count.
fn numeric_keys(call: &Call, first_key: u64) -> Vec<u64> {
    let number = |key: &Json| match key {
        Json::String(text) => text.parse().ok(),
        other => other.as_u64(),
    };
    let mut keys = match &call.request {
        Request::Operation(operation) => match operation.key().to_string().parse::<u64>() {
            Ok(key) => vec![key],
            Err(_) => Vec::new(),
        },
        Request::Message(body) => {
            let steps = body["txn"].as_array().into_iter().flatten();
            steps.map(|step| &step[1]).chain([&body["key"]]).filter_map(number).collect()
        }
    };
    keys.retain(|key| *key >= first_key);
    keys
}
