//! `master doctor`: prints what works on this host. The probes behind it are here too.

use std::path::Path;
use std::process::ExitCode;
use std::{env, io};

use splitbrain_container as container;
use splitbrain_core::base::{ToolError, Verdict};
use splitbrain_host::features::{HostFeature, is_noexec};
#[cfg(target_arch = "x86_64")]
use splitbrain_supervisor as supervisor;

use crate::common::{OWN_PROGRAM, print};

/// Prints a line for each feature, and the cause, effect and remedy for each one that is missing.
pub fn doctor() -> Result<Verdict, ToolError> {
    let master = Path::new(OWN_PROGRAM);
    let describe = |feature: HostFeature| match feature.refusal(master) {
        None => format!("ok       {}\n", feature.purpose()),
        Some(_) if feature.can_be_emulated() && HostFeature::Ptrace.refusal(master).is_none() => {
            format!("ok       {}, emulated\n", feature.purpose())
        }
        Some(cause) => {
            let details = [("cause: ", cause), ("effect:", feature.consequence()), ("remedy:", &feature.remedy())];
            let details = details.map(|(label, text)| format!("           {label} {text}\n"));
            format!("missing  {}\n{}", feature.purpose(), details.concat())
        }
    };
    print(HostFeature::ALL.map(describe).concat())
}

/// Tries a feature in this process, and prints the reason if that fails.
pub fn probe(feature: HostFeature) -> ExitCode {
    let result = match feature {
        #[cfg(target_arch = "x86_64")]
        HostFeature::Ptrace => supervisor::probe_ptrace(),
        #[cfg(target_arch = "x86_64")]
        HostFeature::Breakpoints => supervisor::probe_breakpoints(),
        #[cfg(target_arch = "x86_64")]
        HostFeature::CpuidFaulting => supervisor::probe_cpuid_faulting(),
        #[cfg(not(target_arch = "x86_64"))]
        HostFeature::Ptrace | HostFeature::Breakpoints | HostFeature::CpuidFaulting => {
            Err(io::Error::other("the supervisor requires x86-64"))
        }
        HostFeature::FixedAddresses => container::probe_fixed_addresses(),
        HostFeature::Mounts => container::probe_mounts(None),
        HostFeature::UserNamespaces => container::probe_mounts(Some("probe")),
        HostFeature::NetworkDevices => container::probe_network_device(),
        HostFeature::Sandbox => container::probe_sandbox(),
        HostFeature::ExecutableTmp if is_noexec(&env::temp_dir()) => {
            Err(io::Error::other(format!("{} is mounted with `noexec`", env::temp_dir().display())))
        }
        HostFeature::ExecutableTmp => Ok(()),
    };
    let Err(reason) = result else { return ExitCode::SUCCESS };
    println!("{reason}");
    ExitCode::FAILURE
}
