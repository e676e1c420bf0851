//! `master doctor`: prints what works on this host.

pub mod system;

use splitbrain_core::base::{ToolError, Verdict};
use splitbrain_os::features::HostFeature;
use splitbrain_os::platform::platform;

use crate::shared::output::print;

/// Without Linux nothing is probed, and all that is missing has one cause.
const WITHOUT_LINUX: &str = "\
ok       the built-in stores, golden tests, searches, reports and standalone nodes
ok       virtual time for lockstep programs, and for Maelstrom programs in Python or Node.js
missing  the supervisor: virtual time, disk faults, stalls and assertions for any program
missing  programs with sockets, fixed memory addresses, and `master grade`
";

/// Prints a line for each feature, and the cause, effect and remedy for each one that is missing.
pub fn doctor() -> Result<Verdict, ToolError> {
    let master = &platform().own_program();
    if !platform().is_linux() {
        let cause = HostFeature::Ptrace.refusal(master).unwrap_or_default();
        let remedy = HostFeature::Ptrace.remedy();
        return print(format!("{WITHOUT_LINUX}           cause:  {cause}\n           remedy: {remedy}\n"));
    }
    let describe = |feature: HostFeature| match feature.refusal(master) {
        _ if feature == HostFeature::Landlock && HostFeature::Sandbox.refusal(master).is_none() => String::new(),
        None => format!("ok       {}\n", feature.purpose()),
        Some(_) if feature.can_be_emulated() && HostFeature::Ptrace.refusal(master).is_none() => {
            let scope = if feature == HostFeature::FixedAddresses { " for supervised programs" } else { "" };
            format!("ok       {}, emulated{scope}\n", feature.purpose())
        }
        Some(cause) => {
            let details = [("cause: ", cause), ("effect:", feature.consequence()), ("remedy:", &feature.remedy())];
            let details = details.map(|(label, text)| format!("           {label} {text}\n"));
            format!("missing  {}\n{}", feature.purpose(), details.concat())
        }
    };
    print(HostFeature::ALL.map(describe).concat())
}
