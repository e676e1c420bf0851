//! Checks the options, takes the run to its stop point, and hands the node to a tool.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use splitbrain_container::debug_link::NodeMoment;
use splitbrain_core::base::{NodeName, ShellCommand, SystemError, ToolError, Verdict};
use splitbrain_os::whole_file::expect_writable;

use crate::child::TerminalChild;
use crate::core_file::write_core;
use crate::debuggee::Debuggee;
use crate::gdb::{PrivateSocket, run_gdb, serve};
use crate::mapped_files::ExportedCode;
use crate::node_files::copy_node_files;
use crate::reverse::Rewinder;
use crate::run::DebugSetup;
use crate::survey::{Survey, SurveyedProcess, describe_fault};
use crate::timeline::StopPoint;

/// What to look at, and how.
pub struct DebugOptions {
    /// The name of a node or of a service.
    pub node: Option<String>,
    /// The name or the pid of a process.
    pub process: Option<String>,
    /// Where the run stops.
    pub point: StopPoint,
    /// What happens there.
    pub tool: DebugTool,
    /// Further arguments of gdb or the shell.
    pub arguments: Vec<OsString>,
    /// Whether the rest of the script runs afterwards, and its trace hash is printed.
    pub wants_hash: bool,
}

/// What looks at a node.
pub enum DebugTool {
    /// This program, which takes gdb's options.
    Gdb(OsString),
    /// Whoever connects to this new socket.
    Listen(PathBuf),
    /// This new core file.
    Core(PathBuf),
    /// The user's shell, in a copy of the node's files.
    Shell,
}

/// Runs `master debug`. The verdict is that of the tool, and not of the script.
///
/// # Errors
/// The options do not fit the script, the run does not repeat, or the tool cannot be started.
pub fn debug(setup: &DebugSetup, options: &DebugOptions) -> Result<Verdict, ToolError> {
    check(setup, options)?;
    let mut survey = Survey::take(setup, options.point)?;
    let hashes = std::mem::take(&mut survey.timeline.hashes).into();
    let nodes = survey.nodes(options.node.as_deref())?;
    let session = Session { setup, options, survey: &survey, hashes };
    session.tell_failure();
    let process = || survey.process(&nodes, options.process.as_deref());
    let result = match &options.tool {
        DebugTool::Gdb(program) => session.with_process(process()?, &|it| run_gdb(it, program, &options.arguments)),
        DebugTool::Listen(path) => session.with_process(process()?, &|it| listen(it, path)),
        DebugTool::Core(path) => session.with_process(process()?, &|it| save_core(it, path)),
        DebugTool::Shell => session.open_shell(nodes[0]),
    };
    Ok(result.map_err(SystemError::while_trying(|| "debug the run".to_owned()))?)
}

/// Finds the errors that need no run.
fn check(setup: &DebugSetup, options: &DebugOptions) -> Result<(), ToolError> {
    let lines = || setup.script.statements.iter().map(|statement| statement.place.line);
    if let StopPoint::Line(line) = options.point
        && lines().all(|other| other != line)
    {
        let nearest = lines().min_by_key(|other| other.abs_diff(line)).unwrap_or(1);
        return Err(ToolError::usage(format!(
            "{} has no command on line {line}; use `--at {nearest}` for the nearest one, or `--at {line}s` for a time",
            setup.script.source_name
        )));
    }
    match &options.tool {
        DebugTool::Gdb(program) => check_gdb(program),
        DebugTool::Listen(path) => check_new(path),
        DebugTool::Core(path) => check_new(path).and_then(|()| check_new(&code_directory(path))),
        DebugTool::Shell if options.point == StopPoint::Start => {
            Err(ToolError::usage("--shell needs a time or a line after --at"))
        }
        DebugTool::Shell => Ok(()),
    }
}

fn check_gdb(program: &OsStr) -> Result<(), ToolError> {
    let Err(error) = try_to_start(program) else { return Ok(()) };
    let source = io::Error::other(format!("{error}; install gdb, or use --core, --shell or --listen"));
    Err(SystemError { attempt: format!("start `{}`", program.display()), source }.into())
}

/// Does not wait for the version, because gdb takes a tenth of a second to load its libraries.
fn try_to_start(gdb: &OsStr) -> io::Result<()> {
    let mut command = Command::new(gdb);
    command.arg("--version").stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn()?;
    // A setuid wrapper cannot be killed. It exits after printing the version.
    let _ = child.kill();
    child.wait()?;
    Ok(())
}

fn check_new(path: &Path) -> Result<(), ToolError> {
    if path.symlink_metadata().is_ok() {
        return Err(ToolError::usage(format!("`{}` exists; remove it, or choose another name", path.display())));
    }
    Ok(expect_writable(path)?)
}

struct Session<'a> {
    setup: &'a DebugSetup,
    options: &'a DebugOptions,
    survey: &'a Survey,
    hashes: Arc<[u128]>,
}

impl Session<'_> {
    fn with_process(
        &self,
        process: &SurveyedProcess,
        tool: &dyn Fn(&mut Debuggee) -> io::Result<Verdict>,
    ) -> io::Result<Verdict> {
        let tell = self.setup.tell;
        let mut debuggee = Debuggee::start(self.setup, process, Arc::clone(&self.hashes))?;
        let state = self.go_to_point(&mut debuggee)?;
        let mut shown = process.clone();
        shown.image.pid = debuggee.pid.unwrap_or(shown.image.pid);
        tell(&format!("stopped: {} {state}, at {}", self.survey.label(&shown), debuggee.when()));
        let alternatives = self.survey.alternatives(process);
        if self.options.process.is_none() && !alternatives.is_empty() {
            tell(&format!("  NODE and --process choose another: {alternatives}"));
        }
        let verdict = tool(&mut debuggee)?;
        if self.options.wants_hash {
            tell(&format!("trace hash: {}", debuggee.finish()?));
        }
        Ok(verdict)
    }

    /// Returns the state of the process there, in words.
    fn go_to_point(&self, debuggee: &mut Debuggee) -> io::Result<String> {
        let SurveyedProcess { last, fault, is_alive, .. } = debuggee.process;
        if self.options.point == StopPoint::Start {
            return debuggee.go_to(NodeMoment::default()).map(|()| "starts".to_owned());
        }
        debuggee.go_to(last)?;
        if debuggee.has_fixed_addresses && (Rewinder { debuggee, is_interrupted: &|| false }).rewind_to_panic()? {
            return Ok("panics".to_owned());
        }
        Ok(match fault {
            Some(fault) => describe_fault(fault),
            None if is_alive && self.survey.timeline.dead_nodes.contains(&debuggee.process.node) => {
                "has died with its node, and is shown after its last step".to_owned()
            }
            None if is_alive => "has been idle since its last step".to_owned(),
            None => "has ended, and is shown as it was last seen".to_owned(),
        })
    }

    fn open_shell(&self, node: NodeName) -> io::Result<Verdict> {
        let tell = self.setup.tell;
        let name = self.survey.services.name_of(node);
        let copy = self.setup.scratch.join(format!("copy-of-{name}"));
        let hash = copy_node_files(self.setup, node, Arc::clone(&self.hashes), &copy, self.options.wants_hash)?;
        let now = if let StopPoint::Time(time) = self.options.point { time } else { self.survey.timeline.now };
        tell(&format!("stopped: this directory is a copy of the files of {name} at {now}s, until the shell exits"));
        let mut shell =
            Command::new(std::env::var_os("SHELL").filter(|it| !it.is_empty()).unwrap_or_else(|| "sh".into()));
        shell.args(&self.options.arguments).current_dir(copy);
        let verdict = TerminalChild::spawn(&mut shell, &self.setup.interruption)?.wait()?;
        if let Some(hash) = hash {
            tell(&format!("trace hash: {hash}"));
        }
        Ok(verdict)
    }

    fn tell_failure(&self) {
        if self.options.point == StopPoint::Failure {
            (self.setup.tell)(&match &self.survey.timeline.failure {
                Some(failure) => format!("failed: {failure}"),
                None => "note: no command fails, so this is the end of the run".to_owned(),
            });
        }
    }
}

fn listen(debuggee: &mut Debuggee, path: &Path) -> io::Result<Verdict> {
    let socket = PrivateSocket::bind(path).map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
    let gdb = ShellCommand::new("gdb").option("-ex", format!("target remote {}", std::path::absolute(path)?.display()));
    (debuggee.setup.tell)(&format!("connect: {gdb}"));
    serve(debuggee, socket, &mut || false).map(|()| Verdict::Passed)
}

fn save_core(debuggee: &Debuggee, path: &Path) -> io::Result<Verdict> {
    let code = ExportedCode::new(debuggee, &code_directory(path))?;
    // Memory may hold secrets.
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    // A partial core file is useless. The write error matters more than a failure to remove it.
    write_core(debuggee, &code, &file).inspect_err(|_| _ = fs::remove_file(path))?;
    let mut gdb = ShellCommand::new("gdb");
    if code.is_in_image {
        gdb = gdb.option("-iex", format!("set sysroot {}", code_directory(path).display()));
        gdb = gdb.option("-iex", crate::gdb::search_path_setting(&code).to_string_lossy().into_owned());
    }
    (debuggee.setup.tell)(&format!("open: {}", gdb.path(&code.executable).path(path)));
    Ok(Verdict::Passed)
}

/// Returns the directory for the programs that a core file needs, and that only the node has.
fn code_directory(core: &Path) -> PathBuf {
    [core.as_os_str(), ".code".as_ref()].into_iter().collect::<OsString>().into()
}
