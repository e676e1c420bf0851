//! The history of a run: a log of all [`Call`]s of clients, for `verify` and `history.jsonl`.
//!
//! A running workload keeps a list of its own, because it ends a call at its timeout. This log, which is built from the
//! trace, ends it at the client's next request.
//!
//! `call.rs` defines a call, and decides what its end proves. `log.rs` builds the log from the events of a run: in
//! memory for a check during the run, or as `history.jsonl`, which `saved.rs` reads. `export.rs` writes it for other
//! checkers, and `jepsen.rs` reads the histories of other test tools
//! (`jepsen_log.rs` finds events in logs, `edn.rs` parses their notation, and `value.rs` decides which values are
//! equal). `pairing.rs` joins the events of any format to calls.
//!
//! Deliberately missing: whether the results are correct. Checkers and workloads check that.

mod call;
mod edn;
mod error;
mod export;
mod jepsen;
mod jepsen_event;
mod jepsen_log;
mod log;
mod pairing;
mod saved;
mod token;
mod value;

pub use call::{Answer, Call, CallOutcome, MISMATCHES, Moment, Request, error_code, kind_of_body};
pub use error::{HISTORY_VERSION, HistoryError};
pub use export::{for_elle, for_knossos, transactions_for_elle};
pub use log::{CallLog, History};
pub use saved::{SavedHistory, on_keys, read_history};
pub(crate) use value::read_value;
pub use value::{as_edn, as_key, as_text, elements_of, is_word, set_as_list};
