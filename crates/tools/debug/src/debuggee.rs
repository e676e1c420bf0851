//! The process that is being debugged. It outlives restarts of its node, and reruns of the script.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use splitbrain_container::NamedFrame;
use splitbrain_container::debug_link::{
    DebugReport, DebugRequest, DebugStop, DebugStopCause, NodeMoment, StopPlan, StoppedThread,
};
use splitbrain_core::base::Time;
use splitbrain_orchestrator::RunPosition;
use splitbrain_os::features::HostFeature;
use splitbrain_os::platform::platform;
use splitbrain_sys::arch::without_hidden_features;

use crate::position::ExecutionPosition;
use crate::run::{BackgroundRun, DebugSetup, RunNews, SupervisorLink};
use crate::survey::SurveyedProcess;
use crate::timeline::Comparer;

/// So much code tells a breakpoint's instruction from whatever else may be mapped at its address.
const COMPARED_CODE_BYTES: usize = 8;
/// The beginning of an executable has its build ID, and the sizes of its segments.
const COMPARED_HEADER_BYTES: u64 = 4_096;

pub struct Debuggee {
    pub setup: DebugSetup,
    pub process: SurveyedProcess,
    /// Whether addresses are the same after a restart and in a rerun, so that breakpoints stay valid.
    pub has_fixed_addresses: bool,
    /// Where the process has stopped, and why.
    pub position: ExecutionPosition,
    pub stop: DebugStop,
    /// The latest moment at which it is known to exist.
    pub last_moment: NodeMoment,
    run: BackgroundRun,
    /// The supervisor of the current incarnation, and the pid of the process there.
    link: Option<Arc<SupervisorLink>>,
    pub pid: Option<i32>,
    expected_hashes: Arc<[u128]>,
    divergence: Arc<OnceLock<Time>>,
    has_warned: bool,
    executable_header: Option<Vec<u8>>,
}

impl Debuggee {
    /// Starts a run. The process has to [go to](Self::go_to) a moment next.
    pub fn start(setup: &DebugSetup, process: &SurveyedProcess, expected_hashes: Arc<[u128]>) -> io::Result<Self> {
        let divergence = Arc::default();
        Ok(Self {
            setup: setup.clone(),
            process: process.clone(),
            has_fixed_addresses: HostFeature::FixedAddresses.can_be_emulated()
                || HostFeature::FixedAddresses.refusal(&platform().own_program()).is_none(),
            position: ExecutionPosition::default(),
            stop: DebugStop { moment: NodeMoment::default(), thread: 0, address: 0, cause: DebugStopCause::Reached },
            last_moment: process.last,
            run: start_run(setup, process, &expected_hashes, &divergence)?,
            link: None,
            pid: None,
            expected_hashes,
            divergence,
            has_warned: false,
            executable_header: None,
        })
    }

    /// Runs the script from its beginning, to the first stop at or after a moment.
    pub fn go_to(&mut self, moment: NodeMoment) -> io::Result<()> {
        if self.link.take().is_some() {
            self.run.kill();
            self.divergence = Arc::default();
            self.run = start_run(&self.setup, &self.process, &self.expected_hashes, &self.divergence)?;
        }
        let plan = StopPlan { until: Some(moment), ..StopPlan::default() };
        loop {
            if !self.run_to_stop(&plan, &|| false)? {
                return Err(not_repeated());
            }
            if self.stop.moment >= moment {
                self.position = self.stop.moment.into();
                return self.check_executable();
            }
        }
    }

    /// After a rebuild the trace may be the same, but gdb's addresses are wrong.
    fn check_executable(&mut self) -> io::Result<()> {
        let mut header = Vec::new();
        File::open(self.locate("/proc/self/exe")?)?.take(COMPARED_HEADER_BYTES).read_to_end(&mut header)?;
        if *self.executable_header.get_or_insert_with(|| header.clone()) != header {
            return Err(io::Error::other("the program was rebuilt; start `master debug` again"));
        }
        Ok(())
    }

    /// Continues to the next stop, and sets `stop` but not `position`. Returns false if the run ends first.
    pub fn run_to_stop(&mut self, plan: &StopPlan, is_interrupted: &dyn Fn() -> bool) -> io::Result<bool> {
        self.send(&DebugRequest::Resume(plan.clone()));
        loop {
            match self.run.wait()? {
                RunNews::Report(link, DebugReport::Hello(_)) => self.attach(link, plan),
                RunNews::Report(_, DebugReport::Seen(image, moment, _)) => {
                    let is_candidate =
                        image.executable == self.process.image.executable && (self.pid.is_some() || !image.is_command);
                    if is_candidate && *self.pid.get_or_insert(image.pid) == image.pid {
                        self.last_moment = self.last_moment.max(moment);
                    }
                }
                RunNews::Report(_, DebugReport::Stopped(stop)) => {
                    self.stop = stop;
                    self.warn_of_divergence();
                    return Ok(true);
                }
                RunNews::Report(..) | RunNews::Silence => {}
                RunNews::Over => {
                    self.warn_of_divergence();
                    return Ok(false);
                }
            }
            if is_interrupted() {
                self.send(&DebugRequest::Interrupt);
            }
        }
    }

    /// In other incarnations, the first process with the same executable takes the place of the chosen one.
    fn attach(&mut self, link: Arc<SupervisorLink>, plan: &StopPlan) {
        let image = &self.process.image;
        self.pid = (link.incarnation == self.process.first.incarnation).then_some(image.pid);
        if self.pid.is_some() || self.has_fixed_addresses {
            link.send(&DebugRequest::Attach(image.executable.clone(), self.pid));
        }
        link.send(&DebugRequest::Resume(StopPlan { step: None, only_thread: None, ..plan.clone() }));
        self.link = Some(link);
    }

    fn warn_of_divergence(&mut self) {
        if let Some(time) = self.divergence.get()
            && !std::mem::replace(&mut self.has_warned, true)
        {
            (self.setup.tell)(&divergence_warning(*time));
        }
    }

    /// Runs the rest of the script, and returns the hash of its trace.
    pub fn finish(mut self) -> io::Result<String> {
        while self.run_to_stop(&StopPlan::default(), &|| false)? {}
        Ok(self.run.join().1)
    }

    /// Returns why the process cannot go backwards, if that is so.
    pub fn rewind_refusal(&self) -> Option<String> {
        let reason = "going backwards needs the same addresses in each run, and this host randomizes them (see `master \
                      doctor`); use `--at start`, `watch` and `continue` instead";
        (!self.has_fixed_addresses).then(|| reason.to_owned())
    }

    /// Says where the run stands.
    pub fn when(&self) -> String {
        let RunPosition { line, now } = self.run.interruption.waits().position();
        if line == 0 { format!("{now}s, end of the script") } else { format!("{now}s, script line {line}") }
    }
}

/// Questions about the stopped process.
impl Debuggee {
    /// Reads memory as far as it is mapped.
    pub fn read(&self, address: u64, length: usize) -> io::Result<Vec<u8>> {
        let request = DebugRequest::Read(address..address.saturating_add(length as u64));
        if let DebugReport::Bytes(bytes) = self.ask(&request)? { Ok(bytes) } else { Err(killed()) }
    }

    pub fn threads(&self) -> io::Result<Vec<StoppedThread>> {
        if let DebugReport::Threads(threads) = self.ask(&DebugRequest::Threads)? { Ok(threads) } else { Err(killed()) }
    }

    /// Returns the path by which this program reaches a file of the process, such as `/proc/self/maps`.
    pub fn locate(&self, path: impl AsRef<Path>) -> io::Result<PathBuf> {
        let request = DebugRequest::Locate(path.as_ref().into());
        if let DebugReport::Path(path) = self.ask(&request)? { Ok(path.to_path_buf()) } else { Err(killed()) }
    }

    /// Returns the auxiliary vector that the program has seen.
    pub fn auxv(&self) -> io::Result<Vec<u8>> {
        Ok(without_hidden_features(&fs::read(self.locate("/proc/self/auxv")?)?))
    }

    pub fn frames_of_writer(&self) -> io::Result<Vec<NamedFrame>> {
        if let DebugReport::Frames(frames) = self.ask(&DebugRequest::Writer)? { Ok(frames) } else { Err(killed()) }
    }

    pub fn addresses(&self, request: &DebugRequest) -> io::Result<Vec<u64>> {
        if let DebugReport::Addresses(addresses) = self.ask(request)? { Ok(addresses) } else { Err(killed()) }
    }

    /// Adds a breakpoint to a plan. Returns false if nothing is mapped there.
    pub fn add_breakpoint(&self, plan: &mut StopPlan, address: u64) -> io::Result<bool> {
        let code = self.read(address, COMPARED_CODE_BYTES)?;
        if code.is_empty() {
            return Ok(false);
        }
        plan.breakpoints.insert(address, code);
        Ok(true)
    }

    fn ask(&self, request: &DebugRequest) -> io::Result<DebugReport> {
        self.send(request);
        loop {
            match self.run.wait()? {
                // Another thread may still deliver the last reports of an earlier incarnation.
                RunNews::Silence | RunNews::Report(_, DebugReport::Seen(..)) => {}
                RunNews::Report(_, report) => return Ok(report),
                RunNews::Over => return Err(killed()),
            }
        }
    }

    fn send(&self, request: &DebugRequest) {
        if let Some(link) = &self.link {
            link.send(request);
        }
    }
}

fn start_run(
    setup: &DebugSetup,
    process: &SurveyedProcess,
    expected: &Arc<[u128]>,
    divergence: &Arc<OnceLock<Time>>,
) -> io::Result<BackgroundRun> {
    let (expected, divergence) = (Arc::clone(expected), Arc::clone(divergence));
    BackgroundRun::start(
        setup,
        Some(process.node),
        Box::new(|hash| Box::new(Comparer { expected, hash, divergence, at_point: None })),
    )
}

const WHY_RUNS_DIFFER: &str =
    "does the program change files that `run` shares, or was it rebuilt? See `master help manual virtual-time`";

pub fn divergence_warning(time: Time) -> String {
    format!("warning: the script was run again, and differs from its first run at {time}s; {WHY_RUNS_DIFFER}")
}

pub fn not_repeated() -> io::Error {
    io::Error::other(format!("the script was run again, and did not reach the same point; {WHY_RUNS_DIFFER}"))
}

fn killed() -> io::Error {
    io::Error::other("the node was killed from outside")
}
