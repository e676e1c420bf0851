//! Turns the options that select a part of a run, such as `--node` and `--why`, into a [`View`].

use splitbrain_console::width;
use splitbrain_core::base::{NodeName, Time, ToolError, listed};
use splitbrain_diagram::{DISK_CALL_TYPE, Diagram, DrawnOperation, Judgement, View, message_types};

use crate::arguments::ShowArguments;

/// The width of lines that no terminal shows, in characters.
const WIDTH: usize = 120;

/// Returns the view of all options, or an error if one names something that the runs do not have.
pub(super) fn view(arguments: &ShowArguments, diagrams: &[&Diagram]) -> Result<View, ToolError> {
    let [diagram, ..] = diagrams else { unreachable!("at least one run is shown") };
    let mut view = chosen_part(arguments);
    let end = diagrams.iter().map(|diagram| diagram.end).max().unwrap_or_default();
    if view.from > end {
        return Err(ToolError::usage(format!("--from is after the end of the run, which is at {end} s")));
    }
    let is_known = |node: &NodeName| diagrams.iter().any(|diagram| diagram.nodes.contains(node));
    for name in &arguments.node {
        let nodes = name.parse().map_or_else(|_| diagram.services.resolve(name), |node| vec![node]);
        if !nodes.iter().any(is_known) {
            let known: Vec<_> = diagram.nodes.iter().map(|node| diagram.services.label_of(*node)).collect();
            return Err(ToolError::usage(format!("--node: unknown node {name}; the nodes are {}", listed(&known))));
        }
        view.nodes.extend(nodes);
    }
    let mut types: Vec<_> = diagrams.iter().flat_map(|diagram| message_types(diagram)).collect();
    if diagrams.iter().any(|diagram| !diagram.disk_calls.is_empty()) {
        types.push(DISK_CALL_TYPE);
    }
    if let Some(unknown) = view.types.iter().find(|one| !types.contains(&one.as_str())) {
        types.sort_unstable();
        types.dedup();
        return Err(ToolError::usage(format!(
            "--type: the run has no message of type `{unknown}`; its types are {}",
            types.join(", ")
        )));
    }
    if let Some(text) = &arguments.around {
        let operation = &diagram.operations[find_operation(diagram, text, "--around")?];
        view.from = operation.begun.at;
        view.to = operation.ended.map_or(diagram.end, |ended| ended.at);
    }
    if let Some(text) = &arguments.why {
        view = view.with_past_of(diagram, find_operation(diagram, text, "--why")?);
    }
    Ok(view)
}

/// Returns the view of the options that do not depend on the run.
pub(super) fn chosen_part(arguments: &ShowArguments) -> View {
    View {
        width: width().unwrap_or(WIDTH),
        nodes: arguments.node.iter().filter_map(|name| name.parse().ok()).collect(),
        types: if arguments.syscalls { Vec::new() } else { arguments.message_type.clone() },
        from: Time(0) + arguments.from.unwrap_or_default(),
        to: arguments.to.map_or(Time(u64::MAX), |to| Time(0) + to),
        past: None,
    }
}

/// Returns the index of the operation that is written as `text`: `get c1 x`, or `get x`. For a request of a workload the
/// values are enough, as in the workload's report: `cas 0 1` finds `cas from=0 key=5 to=1`. Of several it is the first
/// whose answer is wrong, or else the last.
fn find_operation(diagram: &Diagram, text: &str, option: &str) -> Result<usize, ToolError> {
    let wanted = unquoted_words(text);
    let find = |matches: &dyn Fn(&[String]) -> bool| {
        let is_meant = |operation: &DrawnOperation| spellings(operation).iter().any(|words| matches(words));
        let is_wrong = |operation: &DrawnOperation| operation.judgement == Judgement::Wrong && is_meant(operation);
        diagram.operations.iter().position(is_wrong).or_else(|| diagram.operations.iter().rposition(is_meant))
    };
    if let Some(index) = find(&|words| words.starts_with(&wanted)) {
        return Ok(index);
    }
    if let Some(index) = find(&|words| has_values(words, &wanted)) {
        return Ok(index);
    }
    let problem = format!("{option}: no operation matches `{text}`");
    if diagram.operations.is_empty() {
        return Err(ToolError::usage(format!("{problem}; the run has no client operations")));
    }
    let mut message = format!("{problem}; the operations include:");
    for operation in diagram.operations.iter().take(10) {
        message += &format!("\n  {} {}", operation.client, operation.text);
    }
    Err(ToolError::usage(message))
}

fn unquoted_words(text: &str) -> Vec<String> {
    text.replace(['\'', '"'], "").split_whitespace().map(str::to_owned).collect()
}

/// Returns the ways to write an operation: `get x`, `get c1 x` and `c1 get x`.
fn spellings(operation: &DrawnOperation) -> [Vec<String>; 3] {
    let without_client = unquoted_words(&operation.text);
    let mut as_in_script = without_client.clone();
    as_in_script.insert(without_client.len().min(1), operation.client.to_string());
    let mut as_in_diagram = without_client.clone();
    as_in_diagram.insert(0, operation.client.to_string());
    [without_client, as_in_script, as_in_diagram]
}

/// Returns whether a request with `name=value` words has the wanted values as a subsequence.
fn has_values(words: &[String], wanted: &[String]) -> bool {
    let has_names = words.iter().any(|word| word.contains('='));
    let mut values = words.iter().map(|word| word.split_once('=').map_or(word.as_str(), |(_, value)| value));
    has_names && wanted.iter().all(|word| values.any(|value| value == word))
}
