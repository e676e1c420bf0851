//! Judges histories: whether the answers that clients got are linearizable or sequentially consistent, or keep the
//! guarantees of a session.
//!
//! `operation.rs` reads what each call did to its key, and `model.rs` defines what that does to the state of the key.
//! Linearizability is judged key by key (`key.rs`): `search.rs` tries orders of operations, and `register.rs`,
//! `ordered.rs` and `counter.rs` do without trying where the answers show enough. `linearizable.rs` chooses among these.
//! `sequential.rs` looks for an order that need not agree with real time. `verdict.rs` judges a whole history, and
//! `wrong_answer.rs` describes the answer that nothing explains. `sessions.rs` judges what an eventually consistent
//! store promises a client.
//!
//! Deliberately missing: how a history came about. It may be that of a run, or of any other tool.

mod counter;
mod key;
mod linearizable;
mod model;
mod operation;
mod ordered;
mod register;
mod search;
mod sequential;
mod sessions;
mod verdict;
mod word;
mod wrong_answer;

pub use key::Budget;
pub use operation::ModelName;
pub use sessions::judge_sessions;
pub use verdict::{
    Explanation, Guarantee, HistoryVerdict, Question, explanation, impossible_answer, judge, verdict_word,
};
pub use wrong_answer::{SHOW_ANY_SCRIPT, WHY_LABEL};
