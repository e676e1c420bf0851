//! Judges histories: whether the answers that clients got are linearizable or sequentially consistent, or keep the
//! guarantees of a session.
//!
//! `operation.rs` reads what each call did to its key, and `model.rs` defines what that does to the state of the key.
//! For linearizability, `search.rs` tries orders of operations, and `register.rs` and `ordered.rs` find an order without
//! trying where the answers show it. `sequential.rs` looks for an order that need not agree with real time.
//! `verdict.rs` chooses among these, and explains what they find. `sessions.rs` judges what an eventually consistent
//! store promises a client.
//!
//! Deliberately missing: how a history came about. It may be that of a run, or of any other tool.

mod model;
mod operation;
mod ordered;
mod register;
mod search;
mod sequential;
mod sessions;
mod verdict;
mod word;

pub use operation::ModelName;
pub use search::Budget;
pub use sessions::judge_sessions;
pub use verdict::{
    Explanation, Guarantee, HistoryVerdict, Question, explanation, impossible_answer, judge, verdict_word,
};
