//! Decides what the output of a user's client, or the response to a user's request, says about an operation.

use regex::{Regex, RegexBuilder};
use splitbrain_core::gateway::ClientCommands;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::ErrorCode;

use super::conversation::{Encoding, Failure, GatewayAnswer};

/// The options `missing`, `mismatch` and `refused`.
#[derive(Clone, Default)]
pub struct ResultPatterns {
    missing: Option<Regex>,
    mismatch: Option<Regex>,
    refused: Option<Regex>,
}

impl ResultPatterns {
    pub fn of(commands: &ClientCommands) -> Self {
        let compiled = |text: &Option<String>| text.as_deref().map(|text| compile(text).expect("`run` has checked it"));
        Self {
            missing: compiled(&commands.missing),
            mismatch: compiled(&commands.mismatch),
            refused: compiled(&commands.refused),
        }
    }

    /// Turns a failure with an unknown result into a refusal, if its text proves that.
    pub fn classify(&self, failure: Failure) -> Failure {
        let is_refusal = self.refused.as_ref().is_some_and(|pattern| pattern.is_match(&failure.text));
        if is_refusal && !failure.code.is_definite() { Failure::refused(failure.text) } else { failure }
    }

    /// Returns the definite error that a text reports, if it does.
    pub(super) fn failure_in(&self, operation: &Operation, text: &str) -> Option<Failure> {
        let matches = |pattern: &Option<Regex>| pattern.as_ref().is_some_and(|pattern| pattern.is_match(text));
        let code = match operation {
            Operation::Get { .. } | Operation::Cas { .. } if matches(&self.missing) => ErrorCode::KEY_DOES_NOT_EXIST,
            Operation::Cas { .. } if matches(&self.mismatch) => ErrorCode::PRECONDITION_FAILED,
            Operation::Get { .. } | Operation::Put { .. } | Operation::Cas { .. } => return None,
        };
        Some(Failure { code, text: text.to_owned() })
    }

    /// Returns the answer that the end of a command gives. A write that has failed may still have taken effect.
    pub fn command_answer(
        &self,
        operation: &Operation,
        encoding: Encoding,
        code: i32,
        output: &str,
    ) -> Result<GatewayAnswer, Failure> {
        let text = if code == 0 { output.trim().to_owned() } else { format!("exit code {code}: {}", output.trim()) };
        if let Some(failure) = self.failure_in(operation, &text) {
            return Err(failure);
        }
        if code == 0 { Ok(GatewayAnswer::Value(value_in(output, encoding))) } else { Err(Failure::unknown(text)) }
    }
}

/// Compiles a regular expression as scripts do.
pub(super) fn compile(text: &str) -> Result<Regex, Failure> {
    RegexBuilder::new(text).multi_line(true).crlf(true).build().map_err(|error| Failure::unknown(error.to_string()))
}

/// Returns the value that a read has printed, or `None` if it has printed nothing.
pub(super) fn value_in(output: &str, encoding: Encoding) -> Option<Value> {
    let output = match encoding {
        Encoding::Json => output.trim(),
        Encoding::Text => output.trim_matches(['\n', '\r']),
    };
    if output.is_empty() {
        return None;
    }
    Some(match (encoding, output.parse()) {
        (Encoding::Json, Ok(number)) => Value::Integer(number),
        (Encoding::Json, Err(_)) | (Encoding::Text, _) => Value::text(output),
    })
}
