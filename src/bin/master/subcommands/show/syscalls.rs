//! `master show --syscalls`: selects the logs that supervisors write, and refuses the runs that can have none.

pub mod merging;

use std::fs;
use std::path::Path;

use splitbrain_commands::{Statement, named_services, own_program};
use splitbrain_container::{FOLDER_OF_NODES, SyscallLogOptions};
use splitbrain_core::base::{Incarnation, NodeName, ShellCommand, SystemError, ToolError, listed};
use splitbrain_diagram::{Diagram, View};
use splitbrain_process::SyscallLogs;
use splitbrain_script::nearest;

use crate::arguments::{ShowArguments, time_value};
use crate::shared::output::tell;

/// Refuses the options that cannot work with `--syscalls`.
pub fn check_options(arguments: &ShowArguments, run_count: usize, is_saved: bool) -> Result<(), ToolError> {
    let refuse = |why: &str, command: ShellCommand| Err(ToolError::usage(format!("--syscalls {why}: {command}")));
    let command = show_command(arguments).literal("--syscalls");
    if is_saved {
        let why = "needs a script, because a saved run has no syscalls; with the run's seed and parameters, use";
        return refuse(why, ShellCommand::new("master show SCRIPT --syscalls"));
    }
    if run_count > 1 {
        return refuse("shows one run; save the log of each, and compare them with diff", command.literal("> 1.log"));
    }
    if let Some(operation) = &arguments.why {
        return refuse(
            "cannot follow causes; for the time of the operation, use",
            command.option("--around", operation),
        );
    }
    if arguments.svg.is_some() || arguments.html.is_some() {
        return refuse("prints only text; to save it, use", command.literal("> syscalls.log"));
    }
    let known = known_syscalls();
    if known.is_empty() {
        return refuse(
            "needs the supervisor, which this host lacks; for the logs of nodes, use",
            show_command(arguments).literal("--logs"),
        );
    }
    let Some(unknown) = arguments.message_type.iter().find(|name| !known.contains(&name.as_str())) else {
        return Ok(());
    };
    // The C library has `pread` and `sigaction` for `pread64` and `rt_sigaction`.
    let of_library =
        known.iter().copied().find(|name| name.trim_start_matches("rt_").trim_end_matches("64") == unknown);
    let hint = match of_library.or_else(|| nearest(unknown, known)) {
        Some(name) => format!("did you mean `{name}`?"),
        None => "with --syscalls, it takes names such as openat,write,fsync".to_owned(),
    };
    Err(ToolError::usage(format!("--type: unknown syscall `{unknown}`; {hint}")))
}

fn known_syscalls() -> Vec<&'static str> {
    let names = std::iter::empty();
    #[cfg(has_supervisor)]
    let names = names.chain(splitbrain_supervisor::syscall_names().map(|(_, name)| name));
    names.collect()
}

/// Creates the directory for the logs of a script. `nodes` is the directory of nodes, within the `temporary` one.
pub fn prepare_logs(
    arguments: &ShowArguments,
    statements: &[Statement],
    temporary: &Path,
    nodes: &Path,
) -> Result<SyscallLogs, ToolError> {
    if own_program(statements).is_none() {
        return Err(ToolError::usage(format!(
            "--syscalls needs a script with `run`; for the messages of built-in nodes, use: {}",
            show_command(arguments)
        )));
    }
    let nodes = std::path::absolute(nodes).unwrap_or_else(|_| nodes.to_owned());
    let directory = nodes.join("syscalls");
    fs::create_dir_all(&directory).map_err(SystemError::while_trying(|| format!("create {}", directory.display())))?;
    let paths = fs::canonicalize(&nodes).into_iter().chain([nodes]);
    let mut replacements: Vec<_> = paths.map(|path| (path.into(), FOLDER_OF_NODES.to_owned())).collect();
    // A program may also walk a path by its components.
    if let Some(name) = temporary.file_name() {
        replacements.push((Path::new(name).into(), "RUN".to_owned()));
    }
    let services = named_services(statements);
    let members = services.all().iter().flat_map(|service| service.members());
    let node_names = members.map(|(name, node)| (node, name)).collect();
    let resolve = |name: &String| name.parse().map_or_else(|_| services.resolve(name), |node| vec![node]);
    Ok(SyscallLogs {
        directory,
        nodes: (!arguments.node.is_empty()).then(|| arguments.node.iter().flat_map(resolve).collect()),
        options: SyscallLogOptions { syscalls: arguments.message_type.clone(), node_names, replacements },
    })
}

/// Fails if no selected node has a log, and warns if some have none. Only the run shows how a program keeps time.
pub fn check_nodes(
    arguments: &ShowArguments,
    logs: &SyscallLogs,
    diagram: &Diagram,
    view: &View,
) -> Result<(), ToolError> {
    let shown = diagram.nodes.iter().copied().filter(|node| view.shows_node(*node));
    let (logged, mut others): (Vec<NodeName>, _) = shown.partition(|node| logs.file_of(*node, Incarnation(0)).exists());
    others.retain(|node| node.is_server() || view.nodes.contains(node));
    if others.is_empty() {
        return Ok(());
    }
    let advice = if others.iter().any(|node| node.is_server()) {
        let command = with_script(ShellCommand::new("strace -f master --time wall"), arguments);
        format!("for a program in real time or in lockstep, use: {command}")
    } else {
        format!("for the messages of built-in nodes, use: {}", show_command(arguments))
    };
    let names: Vec<_> = others.iter().map(|node| diagram.services.label_of(*node)).collect();
    let message = format!("--syscalls cannot show {}, which ran without the supervisor; {advice}", listed(&names));
    if logged.is_empty() {
        return Err(ToolError::usage(message));
    }
    tell(format_args!("warning: {message}"));
    Ok(())
}

fn show_command(arguments: &ShowArguments) -> ShellCommand {
    with_script(ShellCommand::new("master show"), arguments).optional("--time", time_value(arguments.time))
}

fn with_script(command: ShellCommand, arguments: &ShowArguments) -> ShellCommand {
    let command = command.script(&arguments.source).optional("--seed", arguments.seed.first());
    let mut command = command.optional("--protocol", arguments.protocol.first());
    if let Some(path) = &arguments.parameters.system {
        command = command.option("--system", path);
    }
    for assignment in &arguments.parameters.set {
        command = command.option("--set", assignment.to_string());
    }
    command
}
