//! What this host allows, what follows if it does not, and the remedy.
//!
//! Each feature is probed at most once by a process, when it is first needed. A probe does the real thing, because
//! seccomp profiles and security modules cannot be queried. It runs in a child, `master node probe NUMBER`.
//! Processes that are started alike, such as the runs of `master test`, can [share](share_probes_in) their results.

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::{env, fs, io};

use rustix::process::geteuid;
use splitbrain_core::base::SystemError;
use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_sys::arch;

use crate::platform::{LinuxObstacle, linux_obstacle, platform};

/// The variable with which a user accepts that addresses are random.
const ALLOW_ASLR: &str = "SPLITBRAIN_ALLOW_ASLR";

/// The setting by which AppArmor takes the capabilities in new namespaces from ordinary users.
const APPARMOR_RESTRICTION: &str = "kernel.apparmor_restrict_unprivileged_userns";
/// The setting by which Yama limits ptrace. Up to 1, a process may trace its children.
const PTRACE_SCOPE: &str = "kernel.yama.ptrace_scope";

/// For each feature that has been probed, why the host lacks it.
static REFUSALS: [OnceLock<Option<String>>; HostFeature::ALL.len()] =
    [const { OnceLock::new() }; HostFeature::ALL.len()];

/// The directory with an empty file for each feature that this process or a sibling has found.
static SHARED_PROBES: OnceLock<PathBuf> = OnceLock::new();

/// Something that only some hosts allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostFeature {
    /// The supervisor can trace a program.
    Ptrace,
    /// Address randomization can be turned off.
    FixedAddresses,
    /// Hardware breakpoints can be set.
    Breakpoints,
    /// The instructions that reveal the host can be trapped, as far as that depends on the host.
    InstructionTraps,
    /// A node can have private directories in a mount namespace.
    Mounts,
    /// Such a node can also have a user namespace.
    UserNamespaces,
    /// Such a node can have an image as its root directory.
    Images,
    /// A node can have a network namespace with a TUN device.
    NetworkDevices,
    /// The sandbox of `master grade` can have its namespaces.
    Sandbox,
    /// Landlock can replace the namespaces of that sandbox, and refuse writes to the host's files.
    Landlock,
    /// Files in the temporary directory can be executed.
    ExecutableTmp,
}

impl HostFeature {
    /// All features, by their numbers.
    pub const ALL: [Self; 11] = [
        Self::Ptrace,
        Self::FixedAddresses,
        Self::Breakpoints,
        Self::InstructionTraps,
        Self::Mounts,
        Self::UserNamespaces,
        Self::Images,
        Self::NetworkDevices,
        Self::Sandbox,
        Self::Landlock,
        Self::ExecutableTmp,
    ];

    /// Returns why this host lacks the feature, or `None` if it has it. `master` is the path of that program.
    #[must_use]
    pub fn refusal(self, master: &Path) -> Option<&'static str> {
        REFUSALS[self as usize].get_or_init(|| self.probe(master)).as_deref()
    }

    fn probe(self, master: &Path) -> Option<String> {
        if self == Self::ExecutableTmp {
            let directory = env::temp_dir();
            if !platform().is_noexec(&directory) {
                return None;
            }
            return Some(format!("{} is mounted with `noexec`", directory.display()));
        }
        if let Some(obstacle) = linux_obstacle() {
            return Some(cause_of(obstacle));
        }
        let mark = SHARED_PROBES.get().map(|directory| directory.join(format!("host-has-{self:?}")));
        if mark.as_deref().is_some_and(Path::exists) {
            return None;
        }
        let refusal = self.probe_in_child(master);
        // A refusal is not shared, because its cause may pass, such as a limit on processes.
        if let (None, Some(mark)) = (&refusal, mark) {
            // After an error, the next process probes for itself.
            let _ = fs::write(mark, "");
        }
        refusal
    }

    fn probe_in_child(self, master: &Path) -> Option<String> {
        splitbrain_sys::leave_tracee_mode();
        let mut command = Command::new(master);
        let own_pid = std::process::id().to_string();
        let number = (self as usize).to_string();
        command.args(["node", "--parent", &own_pid, "probe", &number]);
        // A signal from the terminal must not make a probe fail.
        let reason = match command.process_group(0).stderr(Stdio::null()).output() {
            Ok(output) if output.status.success() => return None,
            Ok(output) if output.stdout.is_empty() => format!("the probe ended with {}", output.status),
            Ok(output) => String::from_utf8_lossy(&output.stdout).trim().to_owned(),
            Err(error) => format!("could not start a probe: {error}"),
        };
        log::info!(target: PROCESSES, "this host lacks {self:?}: {reason}");
        Some(reason)
    }

    /// Returns the cause, the consequence and the remedy in one sentence, if this host lacks the feature.
    #[must_use]
    pub fn explanation(self, master: &Path) -> Option<String> {
        Some(format!("{}, so {}; {}", self.refusal(master)?, self.consequence(), self.remedy()))
    }

    /// Returns what the feature gives a user.
    #[must_use]
    pub fn purpose(self) -> &'static str {
        match self {
            Self::Ptrace => "virtual time for any program",
            Self::FixedAddresses => "the same memory addresses in every run",
            Self::Breakpoints => "repeatable spin loops",
            Self::InstructionTraps => arch::TRAPS_PURPOSE,
            Self::Mounts => "private directories for each node",
            Self::UserNamespaces => "the `run` option `user`",
            Self::Images => "the `run` option `image`",
            Self::NetworkDevices => "programs with sockets in real time",
            Self::Sandbox => "the sandbox of `master grade`",
            Self::Landlock => "the weaker sandbox of `master grade`, from Landlock",
            Self::ExecutableTmp => "programs in the temporary directory",
        }
    }

    /// Returns whether the supervisor provides the feature where the host lacks it.
    #[must_use]
    pub fn can_be_emulated(self) -> bool {
        matches!(self, Self::Mounts | Self::UserNamespaces)
            || self == Self::FixedAddresses && platform().can_place_mappings()
    }

    /// Returns what happens without the feature.
    #[must_use]
    pub fn consequence(self) -> &'static str {
        match self {
            Self::Ptrace => "only lockstep programs, and Maelstrom programs in Python or Node.js, run in virtual time",
            Self::FixedAddresses => "a program whose behavior depends on memory addresses may not repeat",
            Self::Breakpoints => "a program that waits in a loop without a syscall may not repeat",
            Self::InstructionTraps => arch::TRAPS_CONSEQUENCE,
            Self::Mounts | Self::UserNamespaces => "this needs ptrace",
            Self::Images => "servers cannot run in container images",
            Self::NetworkDevices => "`network=ip` works neither with `--time wall` nor with `outside`",
            Self::Sandbox => {
                "`master grade` needs root or `--box weak`, and uses its weaker sandbox, in which submissions see which \
                 files and processes exist; older kernels also let signals and Unix sockets through (`master help manual \
                 grading`)"
            }
            Self::Landlock => "`master grade` runs only with `--box off`, which gives submissions all your permissions",
            Self::ExecutableTmp => "a node cannot execute files in its own directories",
        }
    }

    /// Returns what gives this host the feature.
    #[must_use]
    pub fn remedy(self) -> String {
        let remedy = match linux_obstacle() {
            Some(obstacle) => remedy_of(obstacle),
            None => self.remedy_for(HostSettings::read()),
        };
        if self == Self::FixedAddresses { format!("{remedy}, or accept this with {ALLOW_ASLR}=1") } else { remedy }
    }

    fn remedy_for(self, host: HostSettings) -> String {
        const UNCONFINED: &str = "in a container, use `docker run --security-opt seccomp=unconfined`";
        let sysctl = |setting, value| format!("`sudo sysctl -w {setting}={value}` allows it until the next reboot");
        match self {
            Self::Ptrace | Self::Breakpoints if !arch::HAS_SUPERVISOR => {
                format!("use Linux on {}", arch::SUPERVISED_ARCHITECTURES)
            }
            Self::Ptrace if host.ptrace_scope == 2 => sysctl(PTRACE_SCOPE, 1),
            Self::Ptrace if host.ptrace_scope > 2 => format!("set {PTRACE_SCOPE} to 1 in /etc/sysctl.d, and reboot"),
            Self::Ptrace => "run outside of debuggers and CPU emulators, and in a container use `docker run --cap-add \
                             SYS_PTRACE`"
                .to_owned(),
            Self::FixedAddresses => UNCONFINED.to_owned(),
            Self::Breakpoints => "use a host that allows ptrace and has debug registers".to_owned(),
            Self::InstructionTraps => arch::TRAPS_REMEDY.to_owned(),
            Self::ExecutableTmp => "set TMPDIR to a directory that is not mounted with `noexec`".to_owned(),
            Self::Landlock => "use Linux 6.2 or newer, with `landlock` in /sys/kernel/security/lsm".to_owned(),
            // All remaining features need namespaces.
            _ if host.is_confined => "in a container, use `docker run --privileged`".to_owned(),
            _ if host.restricts_namespaces => sysctl(APPARMOR_RESTRICTION, 0),
            Self::NetworkDevices => {
                "this requires root, or unprivileged user namespaces and access to /dev/net/tun".to_owned()
            }
            Self::Mounts | Self::UserNamespaces | Self::Images | Self::Sandbox => {
                "this requires root, or unprivileged user namespaces".to_owned()
            }
        }
    }
}

/// Lets this process skip the probes that have succeeded in others with the same directory. All of them must have the
/// same user, limits and confinement. Only the first call has an effect.
pub fn share_probes_in(directory: &Path) {
    SHARED_PROBES.get_or_init(|| directory.to_owned());
}

/// Returns whether the user has accepted that the host may lack [`HostFeature::FixedAddresses`].
#[must_use]
pub fn allows_random_addresses() -> bool {
    env::var_os(ALLOW_ASLR).is_some_and(|value| value == "1")
}

/// Returns the error for an attempt that only Linux allows.
#[must_use]
pub fn needs_linux(attempt: &str) -> SystemError {
    let obstacle = linux_obstacle().unwrap_or(LinuxObstacle::OtherSystem);
    let source = io::Error::other(format!("{}; {}", cause_of(obstacle), remedy_of(obstacle)));
    SystemError { attempt: attempt.to_owned(), source }
}

fn cause_of(obstacle: LinuxObstacle) -> String {
    match obstacle {
        LinuxObstacle::OtherSystem => "this host does not run Linux".to_owned(),
        LinuxObstacle::NoSubreaper(error) => {
            format!("the kernel refused prctl(PR_GET_CHILD_SUBREAPER) with {error:?}, as gVisor and CPU emulators do")
        }
        LinuxObstacle::NoProc => "/proc is not mounted".to_owned(),
    }
}

fn remedy_of(obstacle: LinuxObstacle) -> String {
    let remedy = match obstacle {
        LinuxObstacle::OtherSystem => {
            "use Linux, as in `docker run --rm -it --privileged -v \"$PWD:/work\" splitbrain`"
        }
        LinuxObstacle::NoSubreaper(_) => {
            "run outside of the sandbox or emulator, as in a virtual machine or with `docker run --runtime runc`"
        }
        LinuxObstacle::NoProc => "mount it with `mount -t proc proc /proc`",
    };
    format!("{remedy} (see `master help manual installation`)")
}

/// The settings of the host that decide which remedy applies.
#[derive(Clone, Copy, Debug, Default)]
struct HostSettings {
    /// Whether a refusal most likely comes from a container.
    is_confined: bool,
    restricts_namespaces: bool,
    ptrace_scope: u8,
}

impl HostSettings {
    fn read() -> Self {
        // Seccomp mode 2 is a filter, which container runtimes install.
        let has_filter = fs::read_to_string("/proc/self/status").is_ok_and(|status| status.contains("Seccomp:\t2"));
        Self {
            // Outside a container, root is hardly ever refused.
            is_confined: has_filter || geteuid().is_root(),
            restricts_namespaces: read_sysctl(APPARMOR_RESTRICTION) == 1,
            ptrace_scope: read_sysctl(PTRACE_SCOPE),
        }
    }
}

/// Reads a kernel setting. One that cannot be read counts as 0, since a kernel without it has no such restriction.
fn read_sysctl(name: &str) -> u8 {
    let path = Path::new("/proc/sys").join(name.replace('.', "/"));
    let Ok(text) = fs::read_to_string(path) else { return 0 };
    text.trim().parse().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_a_feature_is_its_index() {
        assert!(HostFeature::ALL.iter().enumerate().all(|(index, feature)| *feature as usize == index));
    }

    #[test]
    fn the_remedy_for_namespaces_depends_on_what_refuses_them() {
        let ubuntu = HostSettings { restricts_namespaces: true, ..HostSettings::default() };
        for (host, part) in [
            (HostSettings { is_confined: true, ..ubuntu }, "`docker run --privileged`"),
            (ubuntu, "`sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0`"),
            (HostSettings::default(), "this requires root"),
        ] {
            for feature in [HostFeature::NetworkDevices, HostFeature::Sandbox] {
                assert!(feature.remedy_for(host).contains(part), "{host:?}: {}", feature.remedy_for(host));
            }
        }
    }
}
