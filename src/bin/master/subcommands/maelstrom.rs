//! `master maelstrom test`: translates a command line of Maelstrom to a script, and runs the script.

mod nemesis;

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::Path;

use splitbrain_console::colour::standard_error;
use splitbrain_core::base::{NodeName, SystemError, ToolError, Verdict, limits};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::Sink;
use splitbrain_script::Source;

use crate::arguments::{LatencyDistribution, MaelstromArguments, NemesisFault};
use crate::shared::output::{print, tell};
use crate::shared::spawning::run_statement;
use crate::subcommands::maelstrom::nemesis::nemesis;
use crate::subcommands::run::run_generated;

/// Runs tests until one does not pass, and prints the script of the last one, and then the verdict.
pub fn maelstrom(arguments: &MaelstromArguments) -> Result<Verdict, ToolError> {
    let MaelstromArguments { seed: first, test_count, .. } = *arguments;
    let last = first.saturating_add(test_count - 1).min(limits::GREATEST_SEED);
    let mut findings = Vec::new();
    // The script warns of the other options that its workload does not use.
    if arguments.topology.is_some() && arguments.workload != "broadcast" {
        let text = format!("--topology has no effect on the {} workload", arguments.workload);
        report(Finding::new(Code::OptionIgnored, text), &mut findings);
    }
    for (option, remedy) in arguments.jepsen.ignored() {
        report(Finding::new(Code::OptionIgnored, format!("{option} has no effect; {remedy}")), &mut findings);
    }
    let mut never_injected: BTreeSet<_> = arguments.nemesis.iter().copied().collect();
    for seed in first..=last {
        if first < last {
            print(format!("seed {seed}\n"))?;
        }
        let (script, missing) = script_of(arguments, seed)?;
        never_injected.retain(|fault| missing.contains(fault));
        if seed == last {
            for fault in &never_injected {
                report(idle_nemesis(*fault), &mut findings);
            }
        }
        let verdict = run_test(arguments, &script, &findings)?;
        if verdict != Verdict::Passed || seed == last {
            // The verdict is a comment, so that all lines after the heading can be saved as a script.
            print(format!("\nThe same run as a script:\n\n{script}\n# verdict: {}\n", in_words(verdict)))?;
            return Ok(verdict);
        }
    }
    unreachable!("there is at least one test")
}

fn in_words(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Passed | Verdict::Failed | Verdict::Undecided | Verdict::Interrupted => verdict.name(),
        Verdict::NodeFault => "failed, a node exited unexpectedly or violated the protocol",
        Verdict::Environment | Verdict::Mistake => "none, the test could not be run",
    }
}

fn report(finding: Finding, findings: &mut Vec<Finding>) {
    tell(format_args!("{}: {finding}", finding.label()));
    findings.push(finding);
}

fn run_test(arguments: &MaelstromArguments, script: &str, findings: &[Finding]) -> Result<Verdict, ToolError> {
    let source = Source::from_bytes("this test".to_owned(), script.as_bytes().to_vec())?;
    let show_logs = |nodes: &Path| if arguments.log_stderr { print_logs(nodes) } else { Ok(()) };
    run_generated(&arguments.run_arguments(), &source, script.as_bytes(), findings, &show_logs)
}

/// Prints what the nodes have written to standard error.
fn print_logs(nodes: &Path) -> Result<(), SystemError> {
    let reading = || format!("read the logs in {}", nodes.display());
    let directories = fs::read_dir(nodes).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut directories = directories.map_err(SystemError::while_trying(reading))?;
    directories.sort_by_key(fs::DirEntry::file_name);
    let out = Sink::new("standard error", standard_error());
    for directory in directories {
        let name = directory.file_name();
        // A node that never started has no log.
        let log = fs::read(directory.path().join("log")).unwrap_or_default();
        for line in String::from_utf8_lossy(&log).lines() {
            out.line(format_args!("{}: {line}", name.display()))?;
        }
    }
    Ok(())
}

/// Returns the numbers of the nodes: those of n1 to n5 are 1 to 5.
fn node_numbers(arguments: &MaelstromArguments) -> Result<Range<u32>, ToolError> {
    let listed = match &arguments.nodes_file {
        Some(path) => {
            let reading = || format!("read the names of nodes in {}", path.display());
            fs::read_to_string(path).map_err(SystemError::while_trying(reading))?
        }
        None => String::new(),
    };
    let names: Vec<_> =
        arguments.nodes.iter().chain(&arguments.node).map(String::as_str).chain(listed.lines()).collect();
    let names: Vec<_> = names.into_iter().map(str::trim).filter(|name| !name.is_empty()).collect();
    let Some(first) = names.first() else { return Ok(0..arguments.node_count) };
    let first = first.strip_prefix('n').and_then(|number| number.parse().ok());
    let first = first.filter(|first| *first < u32::MAX - limits::CLUSTER_SERVERS).unwrap_or(0);
    let is_usual = |(number, name): (u32, &&str)| *name == format!("n{number}");
    let count = u32::try_from(names.len()).unwrap_or(u32::MAX);
    if count > limits::CLUSTER_SERVERS {
        return Err(ToolError::Invalid(format!("error: too many nodes; the maximum is {}", limits::CLUSTER_SERVERS)));
    }
    if !(first..).zip(&names).all(is_usual) {
        let hint = format!("use --node-count {count}, or names such as n1,n2,n3");
        return Err(ToolError::Invalid(format!("error: nodes must be numbered consecutively; {hint}")));
    }
    Ok(first..first + count)
}

/// Returns the script for a command line of Maelstrom, and the chosen faults that do not occur in it.
fn script_of(arguments: &MaelstromArguments, seed: u64) -> Result<(String, Vec<NemesisFault>), ToolError> {
    let numbers = node_numbers(arguments)?;
    let servers: Vec<_> = numbers.clone().map(NodeName::node).collect();
    let mut script = format!("seed {seed}\n{}\n", run_statement(&node_command(arguments)?));
    script += &match numbers {
        Range { start: 0, end } => format!("nodes {end}\n"),
        Range { start, end } => format!("nodes n{start}..n{}\n", end - 1),
    };
    if arguments.latency > 0 {
        script += &delay_line(arguments);
    }
    script += &workload_line(arguments, servers.len());
    let (faults, missing) = nemesis(arguments, seed, &servers);
    script += &faults;
    match arguments.availability.as_deref() {
        None => {}
        Some("total") => script += "require availability == 1\n",
        Some(fraction) => script += &format!("require availability >= {fraction}\n"),
    }
    Ok((script, missing))
}

/// Returns the shell command that starts a node.
fn node_command(arguments: &MaelstromArguments) -> Result<String, ToolError> {
    let MaelstromArguments { bin, arguments: program_arguments, .. } = arguments;
    // Maelstrom takes a path here. A script would search PATH for a name without a slash.
    let is_here = !bin.contains('/') && Path::new(bin).is_file();
    let bin = if is_here { format!("./{bin}") } else { bin.clone() };
    if !Path::new(&bin).exists()
        && let Some((program, rest)) = bin.split_once(' ')
    {
        let hint = format!("put the program's arguments at the end: --bin {program} -- {rest}");
        return Err(ToolError::Invalid(format!("error: --bin: file `{bin}` does not exist\n  = help: {hint}")));
    }
    let program = std::iter::once(bin.as_str()).chain(program_arguments.iter().map(String::as_str));
    shlex::try_join(program).map_err(|error| ToolError::Invalid(format!("error: --bin: {error}")))
}

fn delay_line(arguments: &MaelstromArguments) -> String {
    let latency = arguments.latency;
    match arguments.latency_dist {
        LatencyDistribution::Constant => format!("delay * * {latency}ms\n"),
        LatencyDistribution::Uniform => format!("delay * * {latency}ms jitter {latency}ms order any\n"),
        LatencyDistribution::Exponential => format!("delay * * 1us jitter {latency}ms dist exponential order any\n"),
    }
}

fn workload_line(arguments: &MaelstromArguments, server_count: usize) -> String {
    let MaelstromArguments { workload, rate, time_limit, .. } = arguments;
    let clients = arguments.concurrency.clients(server_count);
    let mut line = format!("workload {workload} rate={rate} time={time_limit}s clients={clients}");
    // Maelstrom waits for 5 s, whatever the latency is. Only `lin-kv` has a rule of its own.
    if workload == "lin-kv" {
        line += &format!(" timeout={}ms", (10 * arguments.latency).max(1_000));
    } else if arguments.latency > 0 {
        line += " timeout=5s";
    }
    if workload == "broadcast" {
        line += &format!(" topology={}", arguments.topology.as_deref().unwrap_or("grid"));
    }
    if let Some(model) = arguments.strictest_model() {
        line += &format!(" model={model}");
    }
    if let Some(keys) = arguments.key_count {
        line += &format!(" keys={keys}");
    }
    if let Some(length) = arguments.max_txn_length {
        line += &format!(" length={length}");
    }
    if let Some(writes) = arguments.max_writes_per_key {
        line += &format!(" writes={writes}");
    }
    line + "\n"
}

fn idle_nemesis(fault: NemesisFault) -> Finding {
    let nodes = if fault == NemesisFault::Partition { ", with at least two nodes" } else { "" };
    let name = fault.name();
    let text = format!("no {name} occurs within the time limit; use a lower --nemesis-interval{nodes}");
    Finding::new(Code::NemesisIdle, text).about(name)
}
