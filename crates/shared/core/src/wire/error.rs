//! The errors that nodes answer with: Maelstrom's codes, and two of splitbrain's above 1000, where Maelstrom leaves
//! room for others.

use serde::{Deserialize, Serialize};

/// The code of an error: the reason why an operation failed, or that its result is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ErrorCode(pub u32);

impl ErrorCode {
    /// No answer came in time: the operation may or may not have happened.
    pub const TIMEOUT: Self = Self(0);
    /// The node does not know this kind of request.
    pub const NOT_SUPPORTED: Self = Self(10);
    /// The node cannot serve now.
    pub const TEMPORARILY_UNAVAILABLE: Self = Self(11);
    /// The node has failed meanwhile: the operation may or may not have happened.
    pub const CRASH: Self = Self(13);
    /// The key has no value.
    pub const KEY_DOES_NOT_EXIST: Self = Self(20);
    /// The key of a `cas` has another value than it expects.
    pub const PRECONDITION_FAILED: Self = Self(22);
    /// The server has not yet seen what the client's session depends on.
    pub const DEPENDENCIES_NOT_SATISFIED: Self = Self(1001);
    /// The client has no server to ask.
    pub const NO_SERVER: Self = Self(1002);
    /// A gateway cannot read the server's response: the operation may or may not have happened.
    pub const NOT_UNDERSTOOD: Self = Self(999);

    /// Returns whether it is certain that the request did not take effect and never will. For a code without a
    /// definition it is not. Programs for Maelstrom may use codes from 1000 on for anything: their answers are judged by
    /// `CallOutcome::of_error`.
    pub fn is_definite(self) -> bool {
        DEFINITE.contains(&self.0)
    }

    /// Returns the word that the master prints for the code, such as `ERR_KEY`, or `ERR_CODE_13` for a code without a
    /// word.
    pub fn err_name(self) -> String {
        match self {
            Self::TIMEOUT => "ERR_TIMEOUT".to_owned(),
            Self::KEY_DOES_NOT_EXIST => "ERR_KEY".to_owned(),
            Self::PRECONDITION_FAILED => "ERR_PRECONDITION".to_owned(),
            Self::DEPENDENCIES_NOT_SATISFIED => "ERR_DEP".to_owned(),
            Self::NO_SERVER => "ERR_NO_SERVER".to_owned(),
            Self(code) => format!("ERR_CODE_{code}"),
        }
    }

    /// Returns the name that a console prints for the code, such as `KEY_DOES_NOT_EXIST`, or `ERROR_13` for a code
    /// without a name.
    pub fn name(self) -> String {
        match self {
            Self::TIMEOUT => "TIMEOUT".to_owned(),
            Self::NOT_SUPPORTED => "NOT_SUPPORTED".to_owned(),
            Self::TEMPORARILY_UNAVAILABLE => "TEMPORARILY_UNAVAILABLE".to_owned(),
            Self::KEY_DOES_NOT_EXIST => "KEY_DOES_NOT_EXIST".to_owned(),
            Self::PRECONDITION_FAILED => "PRECONDITION_FAILED".to_owned(),
            Self::DEPENDENCIES_NOT_SATISFIED => "DEPENDENCIES_NOT_SATISFIED".to_owned(),
            Self::NO_SERVER => "NO_SERVER".to_owned(),
            Self(code) => format!("ERROR_{code}"),
        }
    }
}

/// The codes that guarantee that the operation did not happen and never will: most of Maelstrom's, and splitbrain's
/// two. Maelstrom's other codes are 0, timeout, and 13, crash.
///
/// Source: Maelstrom, `doc/protocol.md`, section "Errors".
const DEFINITE: [u32; 11] = [1, 10, 11, 12, 14, 20, 21, 22, 30, 1001, 1002];

/// The body `{"type":"error","in_reply_to":3,"code":20,"text":"…"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "error")]
pub struct ErrorBody {
    /// The `msg_id` of the request.
    pub in_reply_to: u64,
    /// The reason as a code.
    pub code: ErrorCode,
    /// The reason in words, for logs and warnings.
    #[serde(default)]
    pub text: String,
}

impl ErrorBody {
    /// Returns the error in answer to the request with this `msg_id`.
    pub fn new(in_reply_to: u64, code: ErrorCode, text: impl Into<String>) -> Self {
        Self { in_reply_to, code, text: text.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undefined_error_codes_are_indefinite() {
        for code in [ErrorCode::TIMEOUT, ErrorCode(13), ErrorCode(2), ErrorCode(1000), ErrorCode(u32::MAX)] {
            assert!(!code.is_definite(), "{code:?}");
        }
        let built_in = [ErrorCode::DEPENDENCIES_NOT_SATISFIED, ErrorCode::NO_SERVER];
        for code in [ErrorCode::NOT_SUPPORTED, ErrorCode::KEY_DOES_NOT_EXIST, ErrorCode(30)].into_iter().chain(built_in)
        {
            assert!(code.is_definite(), "{code:?}");
        }
    }
}
