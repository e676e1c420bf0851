//! Parses the recorded input of a step.

use splitbrain_core::wire::envelope::{LineToNode, StepHeader, kind_or_untyped};
use splitbrain_protocols::node::StepInput;

/// Reads the line of a step, and passes its input to `take`. The error says why the line is no step.
pub(super) fn with_input<T>(line: &str, take: impl FnOnce(StepHeader, StepInput<'_>) -> T) -> Result<T, String> {
    let envelope: LineToNode<'_> = serde_json::from_str(line).map_err(|error| error.to_string())?;
    let (now, step) = envelope.now.zip(envelope.step).ok_or("the line is not a valid step")?;
    let header = StepHeader { now, step, date: envelope.date };
    let kind = kind_or_untyped(envelope.body);
    StepInput::read(&envelope, &kind, |input| take(header, input)).map_err(|error| error.to_string())
}
