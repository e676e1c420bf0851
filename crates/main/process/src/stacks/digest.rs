//! Chooses the few stacks and frames that are printed under a failure. Idle servers get none.

use splitbrain_container::{NamedFrame, Suspicion};
use splitbrain_core::base::{NodeName, Span, beginning, counted};
use splitbrain_orchestrator::{FailureMoment, HungThread, StackDigest};

use crate::stacks::text::{NodeThread, frame_lines, grouped};

const MAX_STACKS: usize = 3;
const MAX_THREADS_PER_STACK: usize = 2;
const MAX_FRAMES: usize = 8;
const MAX_LINE_BYTES: usize = 300;
/// For how long the end of a process may explain a failure, unless it is a crash.
const RECENT: Span = Span(1_000_000);
/// A shorter wait may be that for a slow reply.
const MIN_HANG: Span = Span::seconds(5);

/// Returns the lines to print under a failure. The nodes in `late` have not answered.
pub(super) fn digest(threads: &[NodeThread], late: &[NodeName], failure: &FailureMoment<'_>) -> StackDigest {
    let groups = grouped(suspects(threads, failure));
    let mut lines: Vec<_> = groups.iter().take(MAX_STACKS).flat_map(|group| lines_of(group)).collect();
    if groups.len() > MAX_STACKS {
        lines.push(format!("… and {}", counted((groups.len() - MAX_STACKS) as u64, "more stack")));
    }
    let hung = hung_threads(threads, failure);
    lines.extend(hung.iter().map(|thread| thread.description.clone()));
    if !late.is_empty() {
        let names: Vec<_> = late.iter().map(|node| failure.services.name_of(*node)).collect();
        lines.push(format!("the stacks of {} could not be saved in time", names.join(", ")));
    }
    let text: String = lines.iter().map(|line| format!("    {}\n", beginning(line, MAX_LINE_BYTES))).collect();
    let text = if text.is_empty() { text } else { format!("  threads:\n{text}") };
    StackDigest { text, hung }
}

fn hung_threads(threads: &[NodeThread], failure: &FailureMoment<'_>) -> Vec<HungThread> {
    let mut hung = Vec::new();
    for thread in threads.iter().filter(|thread| thread.stack.ended.is_none()) {
        if let Some(since) = thread.stack.awaits_reply_since.and_then(|time| (failure.time_of_run)(thread.node, time))
            && failure.last_fault.is_some_and(|fault| since <= fault + RECENT)
            && since + MIN_HANG <= failure.now
        {
            let description = format!("{} since {since} s, without a deadline", thread.heading());
            hung.push((since, HungThread { node: thread.node, description }));
        }
    }
    hung.sort_by_key(|(since, _)| *since);
    hung.into_iter().rev().take(MAX_STACKS).map(|(_, thread)| thread).collect()
}

/// Returns the threads that may explain a failure, first those of the nodes that it names.
fn suspects<'t>(threads: &'t [NodeThread], failure: &FailureMoment<'_>) -> Vec<&'t NodeThread> {
    let named = named_nodes(failure);
    let is_suspect = |NodeThread { node, stack, ended, .. }: &&NodeThread| {
        // The script has accepted how the commands of other lines ended, or reports that there.
        if stack.command.is_some_and(|id| !failure.awaited_commands.contains(&id)) {
            return false;
        }
        let is_concerned = named.contains(node) || !named.iter().any(|name| name.is_server());
        let is_current = stack.ended.is_none() || ended.is_some_and(|time| time + RECENT >= failure.now);
        match stack.suspicion {
            Suspicion::Crashed | Suspicion::Deadlocked => true,
            Suspicion::Running => failure.stops_run,
            Suspicion::Refused | Suspicion::Locked | Suspicion::Stuck => is_concerned && is_current,
            Suspicion::None => {
                failure.is_hang && is_concerned && stack.ended.is_none() && has_own_function(&stack.frames)
            }
        }
    };
    let mut suspects: Vec<_> = threads.iter().filter(is_suspect).collect();
    // Threads that merely wait would distract from a likely cause. An earlier crash may be unrelated.
    let is_cause = |it: &&NodeThread| it.stack.suspicion > Suspicion::Stuck;
    if suspects.iter().any(|it| is_cause(it) && it.ended.is_none_or(|time| time + RECENT >= failure.now)) {
        suspects.retain(|it| is_cause(it) || it.stack.ended.is_some());
    }
    suspects.sort_by_key(|thread| !named.contains(&thread.node));
    suspects
}

/// Returns the nodes that a failure mentions, as `s4`, `db2` or `db`.
fn named_nodes(failure: &FailureMoment<'_>) -> Vec<NodeName> {
    let mut named = Vec::new();
    for text in [failure.command, failure.text.lines().next().unwrap_or_default()] {
        for word in text.split(|it: char| !it.is_ascii_alphanumeric() && it != '-') {
            named.extend(failure.services.resolve(word));
            named.extend(word.split('-').filter_map(|part| part.parse::<NodeName>().ok()));
        }
    }
    named
}

fn has_own_function(frames: &[NamedFrame]) -> bool {
    frames.iter().any(|frame| frame.is_own && frame.function.is_some())
}

fn lines_of(group: &[&NodeThread]) -> Vec<String> {
    let mut lines: Vec<_> = group.iter().take(MAX_THREADS_PER_STACK).map(|thread| thread.heading()).collect();
    if group.len() > MAX_THREADS_PER_STACK {
        lines.push(format!("and {} more with this stack", group.len() - MAX_THREADS_PER_STACK));
    }
    let mut frames = folded(&group[0].stack.frames);
    // The bare addresses of a stripped program are worth their room only in a likely cause.
    if group[0].stack.suspicion <= Suspicion::Stuck && !has_own_function(&group[0].stack.frames) {
        frames.truncate(1);
    }
    let mut frames = frame_lines(frames);
    if frames.len() > MAX_FRAMES {
        frames.truncate(MAX_FRAMES - 1);
        frames.push("  …".to_owned());
    }
    lines.extend(frames);
    lines
}

/// Keeps the program's own frames, and the library functions that these have called.
fn folded(frames: &[NamedFrame]) -> Vec<&NamedFrame> {
    // Below the last source line there is only the code that starts a program or a thread.
    let last_line = frames.iter().rposition(|frame| frame.is_own && frame.place.starts_with("at "));
    let Some(last) = last_line.or_else(|| frames.iter().rposition(|frame| frame.is_own)) else {
        return frames.iter().filter(|frame| frame.function.is_some()).take(MAX_FRAMES / 2).collect();
    };
    let runs = frames[..=last].chunk_by(|inner, outer| !inner.is_own && !outer.is_own);
    runs.filter_map(<[NamedFrame]>::last).collect()
}
