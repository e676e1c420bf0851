//! The ways to run a script, each as command lines of `master`.

use splitbrain_core::base::Rng;

use super::subjects::{Program, Subject};

/// Which of a subject's two programs runs. The correct one always runs first, and may leave files for the other.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Twin {
    Correct,
    Broken,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subcommand {
    Run {
        option: &'static str,
    },
    /// Compares with the golden files of the correct twin.
    Test {
        option: &'static str,
    },
    Accept {
        option: &'static str,
    },
    Grade,
    Explore {
        faults: &'static str,
        seed: u64,
    },
    Crashes {
        first_call: u64,
    },
    /// Checks the history of a recorded run.
    Check,
    /// Replays the record of the correct twin.
    Replay,
    Show,
}

/// The directory for results, which is removed before each run.
pub const OUT: &str = "../out";

/// A transcript would differ for every bug, and so hide what the check did.
const ACCEPT_SNAPSHOTS: &str = "test --scripts ../scripts --snapshots ../snapshots --accept --golden expectations";

impl Subcommand {
    /// Returns the simplest subcommand that can run the subject.
    pub fn plain(subject: &Subject) -> Self {
        if matches!(subject.program, Program::Planted { .. }) { Self::Show } else { Self::Run { option: "" } }
    }

    /// Chooses among the subcommands that apply to the subject. Expensive ones are rare.
    pub fn choose(subject: &Subject, rng: &mut Rng) -> Self {
        let strictness = rng.one_of(&["", "--strict"]);
        let mut choices = vec![
            (14, Self::Run { option: rng.one_of(&["", "", "--strict", "--fail-fast", "-v"]) }),
            (4, Self::Test { option: strictness }),
            (2, Self::Grade),
            (4, Self::Accept { option: strictness }),
            (1, Self::Explore { faults: rng.one_of(&["network", "all"]), seed: 1 + rng.below(1000) }),
            (2, Self::Crashes { first_call: 1 + rng.below(3) }),
            (4, Self::Check),
            (1, Self::Replay),
            (1, Self::Show),
        ];
        choices.retain(|(_, subcommand)| subcommand.applies_to(subject));
        rng.weighted(&choices)
    }

    fn applies_to(self, subject: &Subject) -> bool {
        if matches!(subject.program, Program::Planted { .. }) {
            return self == Self::Show;
        }
        let needs_golden_file = subject.check == "snapshot";
        match self {
            Self::Run { .. } => true,
            Self::Grade if subject.check == "drive" => false,
            // These two refuse a script that has no other check, and no transcript to compare.
            Self::Test { .. } => subject.check != "exec",
            Self::Grade => !["stabilize", "exec"].contains(&subject.check.as_str()),
            Self::Accept { .. } | Self::Explore { .. } | Self::Show => !needs_golden_file,
            Self::Crashes { .. } => !needs_golden_file && subject.program != Program::Lockstep,
            Self::Check => subject.shows_in_history,
            Self::Replay => subject.program != Program::Console,
        }
    }

    /// Returns the arguments of each run of `master`. The last one gives the verdict, and the others prepare it.
    pub fn command_lines(self, subject: &Subject, script: &str, twin: Twin) -> Vec<String> {
        let is_correct = twin == Twin::Correct;
        let has_snapshot = subject.check == "snapshot";
        let test = "test --scripts ../scripts --snapshots ../snapshots";
        let grade = format!("grade . --scripts ../scripts --out {OUT} --box off --jobs 1");
        let replay = "replay ../record".to_owned();
        match self {
            Self::Run { option } if has_snapshot => {
                let accept = if is_correct { "--accept" } else { "" };
                vec![format!("{script} {option} --snapshots ../snapshots {accept}")]
            }
            Self::Run { option } => vec![format!("{script} {option}")],
            Self::Test { option } if is_correct => vec![format!("{ACCEPT_SNAPSHOTS} {option}")],
            Self::Test { option } => vec![format!("{test} {option}")],
            Self::Accept { option } => vec![format!("{test} --accept {option}")],
            Self::Grade if !has_snapshot => vec![grade],
            Self::Grade if is_correct => vec![ACCEPT_SNAPSHOTS.to_owned(), grade + " --snapshots ../snapshots"],
            Self::Grade => vec![grade + " --snapshots ../snapshots"],
            Self::Explore { faults, seed } => {
                let search = format!("--faults {faults} --seeds {seed} --shrink-limit 0");
                vec![format!("explore --script {script} {search} --out {OUT} --jobs 1")]
            }
            Self::Crashes { first_call } => {
                vec![format!("crashes {script} --calls {first_call}..{} --out {OUT} --jobs 1", first_call + 1)]
            }
            Self::Check => vec![format!("{script} --out {OUT}"), format!("check {OUT}")],
            Self::Replay if is_correct => vec![format!("{script} --out ../record --force"), replay],
            Self::Replay => vec![replay],
            Self::Show if is_correct || !matches!(subject.program, Program::Planted { .. }) => {
                vec![format!("show {script}")]
            }
            Self::Show => vec![format!("show {script} --plant {}", subject.bug)],
        }
    }
}
