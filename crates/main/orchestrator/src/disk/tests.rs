//! Tests what survives which death under which fault, when outputs happen on a slow disk, and which faults had no
//! effect.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::DiskFault;
use splitbrain_core::machine::Payload;
use splitbrain_core::wire::disk::DiskSpace;
use splitbrain_protocols::node::NodeOutput;
use splitbrain_protocols::node::log::MemoryFolder;

use super::*;

const LINE: usize = 7;

/// A disk in memory, and a node that writes its files and reports the changes.
struct Bench {
    disk: NodeDisk,
    directory: MemoryFolder,
}

fn name(text: &str) -> FileName {
    serde_json::from_value(text.into()).expect("the name of a file")
}

impl Bench {
    fn new() -> Self {
        let directory = MemoryFolder::default();
        Self { disk: NodeDisk::new(NodeFiles::Memory(directory.clone()), None).unwrap(), directory }
    }

    /// Appends bytes to a file, and reports that.
    fn append(&mut self, file: &str, bytes: usize) -> &mut Self {
        let length = self.write(file, bytes);
        self.disk.apply(&DiskOutput::Append { file: name(file), length }).unwrap();
        self
    }

    /// Appends bytes to a file without reporting it. Returns the length of the file.
    fn write(&mut self, file: &str, bytes: usize) -> u64 {
        self.directory.with(|files| {
            let content = files.entry(file.to_owned()).or_default();
            content.resize(content.len() + bytes, 7);
            content.len() as u64
        })
    }

    fn sync(&mut self, file: &str) -> &mut Self {
        self.disk.apply(&DiskOutput::Sync { file: name(file) }).unwrap();
        self
    }

    fn truncate(&mut self, file: &str, length: u64) -> &mut Self {
        self.directory.with(|files| files.get_mut(file).unwrap().truncate(usize::try_from(length).unwrap()));
        self.disk.apply(&DiskOutput::Truncate { file: name(file), length }).unwrap();
        self
    }

    fn set_fault(&mut self, fault: DiskFault) -> &mut Self {
        assert_eq!(self.disk.set_fault(fault, LINE).unwrap(), [], "the fault that this one replaces did something");
        self
    }

    /// Sets a fault, and returns the warnings about faults without effect: those that it replaces or clears, or itself.
    fn unused_after(&mut self, fault: DiskFault) -> Vec<String> {
        self.disk.set_fault(fault, 9).unwrap().into_iter().map(|unused| unused.finding().signature()).collect()
    }

    fn die(&mut self, death: Death) -> DiskAfterCrash {
        let left = self.disk.survive(death).unwrap();
        let lengths: Vec<_> = left.files.iter().map(|(file, length)| (file.to_string(), *length)).collect();
        assert_eq!(lengths, self.lengths(), "what is said to be left is what is left");
        left
    }

    /// Returns what a death leaves: each file with its length, and each loss as `log 2` or `log 1 torn at 15`.
    fn left_by(&mut self, death: Death) -> (Vec<(String, u64)>, Vec<String>) {
        let DiskAfterCrash { losses, .. } = self.die(death);
        let shown = |FileLoss { file, appends, torn }: FileLoss| {
            format!("{file} {appends}{}", torn.map(|at| format!(" torn at {at}")).unwrap_or_default())
        };
        (self.lengths(), losses.into_iter().map(shown).collect())
    }

    fn lengths(&self) -> Vec<(String, u64)> {
        self.directory.with(|files| files.iter().map(|(file, bytes)| (file.clone(), bytes.len() as u64)).collect())
    }

    fn claim(&mut self, output: &DiskOutput) -> String {
        match self.disk.apply(output) {
            Err(DiskError::FalseReport(text)) => text,
            other => panic!("{output:?} is refused: {other:?}"),
        }
    }
}

fn log(length: u64) -> Vec<(String, u64)> {
    vec![("log".to_owned(), length)]
}

fn no_losses() -> Vec<String> {
    Vec::new()
}

const CRASHES: [Death; 2] = [Death::Crashed, Death::CrashedAfter { outputs: 3, place: 3 }];

// What survives.

#[test]
fn kill_keeps_appended_data_and_crash_only_synced_data() {
    for death in [Death::Killed, Death::Refused] {
        let mut bench = Bench::new();
        bench.append("log", 10).sync("log").append("log", 5).append("log", 3);
        assert_eq!(bench.left_by(death), (log(18), no_losses()), "{death:?}");
    }
    for death in CRASHES {
        let mut bench = Bench::new();
        bench.append("log", 10).sync("log").append("log", 5).append("log", 3);
        assert_eq!(bench.left_by(death), (log(10), vec!["log 2".to_owned()]), "{death:?}");
        assert_eq!(bench.left_by(death), (log(10), no_losses()), "it is lost only once");
    }
}

#[test]
fn crash_loses_data_left_unsynced_by_kill() {
    let mut bench = Bench::new();
    bench.append("log", 10).sync("log").append("log", 5);
    assert_eq!(bench.left_by(Death::Killed), (log(15), no_losses()));
    assert_eq!(bench.left_by(Death::Crashed), (log(10), vec!["log 1".to_owned()]));
}

#[test]
fn sync_saves_data_left_unsynced_by_kill() {
    let mut bench = Bench::new();
    bench.append("log", 10);
    bench.die(Death::Killed);
    bench.append("log", 5).sync("log");
    assert_eq!(bench.left_by(Death::Crashed), (log(15), no_losses()));
}

#[test]
fn crash_empties_never_synced_file() {
    let mut bench = Bench::new();
    bench.append("log", 10).append("vote", 1).sync("vote");
    let left = vec![("log".to_owned(), 0), ("vote".to_owned(), 1)];
    assert_eq!(bench.left_by(Death::Crashed), (left, vec!["log 1".to_owned()]));
}

#[test]
fn sync_covers_only_its_file() {
    let mut bench = Bench::new();
    bench.append("log", 10).append("vote", 4).sync("log").append("vote", 4);
    let left = vec![("log".to_owned(), 10), ("vote".to_owned(), 0)];
    assert_eq!(bench.left_by(Death::Crashed), (left, vec!["vote 2".to_owned()]));
}

/// How much a node has written before its death is a matter of luck, so a run must not depend on it.
#[test]
fn any_death_removes_unreported_writes() {
    for death in [Death::Killed, Death::Crashed, Death::Refused] {
        let mut bench = Bench::new();
        bench.append("log", 10).sync("log");
        bench.write("log", 5);
        bench.write("notes", 5);
        assert_eq!(bench.left_by(death), (log(10), no_losses()), "{death:?}");
    }
}

#[test]
fn truncation_is_immediate_and_durable() {
    let mut bench = Bench::new();
    bench.append("log", 10).sync("log").append("log", 5).truncate("log", 12);
    assert_eq!(bench.left_by(Death::Killed), (log(12), no_losses()));
    let mut bench = Bench::new();
    bench.append("log", 10).sync("log").append("log", 5).truncate("log", 12);
    assert_eq!(bench.left_by(Death::Crashed), (log(10), vec!["log 1".to_owned()]), "two bytes were not synced");
    let mut bench = Bench::new();
    bench.append("log", 10).sync("log").truncate("log", 4);
    assert_eq!(bench.left_by(Death::Crashed), (log(4), no_losses()));
    let mut bench = Bench::new();
    bench.append("log", 10).sync("log").truncate("log", 4).append("log", 3).sync("log");
    assert_eq!(bench.left_by(Death::Crashed), (log(7), no_losses()));
}

#[test]
fn rename_keeps_sync_state_and_replaces_target() {
    let mut bench = Bench::new();
    bench.append("vote", 3).sync("vote").append("vote.new", 5).sync("vote.new").append("vote.new", 2);
    bench.disk.apply(&DiskOutput::Rename { file: name("vote.new"), to: name("vote") }).unwrap();
    assert_eq!(bench.lengths(), [("vote".to_owned(), 7)]);
    assert_eq!(bench.left_by(Death::Crashed), (vec![("vote".to_owned(), 5)], vec!["vote 1".to_owned()]));
}

// Faults and what survives.

#[test]
fn lying_disk_skips_syncs_until_healed() {
    let mut bench = Bench::new();
    bench.append("log", 10).sync("log").set_fault(DiskFault::Lie).append("log", 5).sync("log").append("log", 5);
    assert_eq!(bench.left_by(Death::Crashed), (log(10), vec!["log 2".to_owned()]));
    bench.append("log", 5).sync("log");
    bench.die(Death::Killed);
    assert_eq!(bench.lengths(), log(15), "a kill takes nothing, under a lie too");
    bench.set_fault(DiskFault::Heal).append("log", 1).sync("log");
    assert_eq!(bench.left_by(Death::Crashed), (log(16), no_losses()), "the first true sync saves all");
}

#[test]
fn torn_crash_halves_last_append_of_each_file() {
    let mut bench = Bench::new();
    bench.append("log", 10).sync("log").append("log", 4).append("log", 6).append("vote", 3).set_fault(DiskFault::Torn);
    let left = vec![("log".to_owned(), 17), ("vote".to_owned(), 1)];
    let losses = vec!["log 1 torn at 17".to_owned(), "vote 1 torn at 1".to_owned()];
    assert_eq!(bench.left_by(Death::Crashed), (left, losses));
    bench.append("log", 8);
    assert_eq!(bench.left_by(Death::Crashed).1, ["log 1"], "only the next crash tears");
}

#[test]
fn kill_does_not_consume_torn_fault() {
    let mut bench = Bench::new();
    bench.set_fault(DiskFault::Torn).append("log", 8);
    assert_eq!(bench.left_by(Death::Killed), (log(8), no_losses()));
    assert_eq!(bench.left_by(Death::Crashed), (log(4), vec!["log 1 torn at 4".to_owned()]));
}

#[test]
fn torn_fault_without_unsynced_data_warns_and_clears() {
    let mut bench = Bench::new();
    bench.set_fault(DiskFault::Torn).append("log", 8).sync("log");
    let unused = bench.die(Death::Crashed).unused_fault;
    let text = "all-synced torn".to_owned();
    assert_eq!(unused.map(|unused| (unused.line, unused.finding().signature())), Some((LINE, text)));
    assert_eq!(bench.disk.unused_faults(), []);
    bench.append("log", 8);
    assert_eq!(bench.left_by(Death::Crashed), (log(8), vec!["log 1".to_owned()]));
}

#[test]
fn node_may_truncate_torn_tail_before_exiting() {
    let mut bench = Bench::new();
    bench.set_fault(DiskFault::Torn).append("log", 10).sync("log").append("log", 8);
    assert_eq!(bench.left_by(Death::Crashed).0, log(14));
    bench.directory.with(|files| files.get_mut("log").unwrap().truncate(10));
    assert_eq!(bench.left_by(Death::Refused), (log(10), no_losses()));
}

#[test]
fn flip_inverts_one_bit_and_second_flip_restores_it() {
    let mut bench = Bench::new();
    bench.append("log", 3).set_fault(DiskFault::Flip { offset: 1 });
    bench.directory.with(|files| assert_eq!(files["log"], [7, 6, 7]));
    bench.set_fault(DiskFault::Flip { offset: 1 });
    bench.directory.with(|files| assert_eq!(files["log"], [7, 7, 7]));
    assert_eq!(bench.unused_after(DiskFault::Flip { offset: 3 }), ["no-such-byte flip"]);
}

#[test]
fn flip_beyond_actual_length_has_no_effect() {
    let mut bench = Bench::new();
    bench.disk.apply(&DiskOutput::Append { file: name("log"), length: 5 }).unwrap();
    assert_eq!(bench.unused_after(DiskFault::Flip { offset: 1 }), ["no-such-byte flip"]);
}

#[test]
fn wipe_removes_all_files() {
    let mut bench = Bench::new();
    bench.append("log", 8).sync("log").append("vote", 1);
    bench.die(Death::Killed);
    bench.set_fault(DiskFault::Wipe);
    assert_eq!(bench.lengths(), []);
    assert_eq!(bench.unused_after(DiskFault::Wipe), ["empty-disk wipe"]);
    bench.append("log", 2).sync("log");
    assert_eq!(bench.left_by(Death::Crashed), (log(2), no_losses()));
}

// Reports that cannot be true.

#[test]
fn impossible_report_is_rejected() {
    let file = || name("log");
    let mut bench = Bench::new();
    for output in [
        DiskOutput::Sync { file: file() },
        DiskOutput::Rename { file: file(), to: name("other") },
        DiskOutput::Truncate { file: file(), length: 0 },
    ] {
        let expected = "the file `log` was never created by an `append` message";
        assert_eq!(bench.claim(&output), expected);
    }
    bench.append("log", 5);
    let grown = |length| DiskOutput::Append { file: file(), length };
    let text = |length| {
        format!(
            "`append` must make the file `log` longer, but `length` is {length} and the file already has 5 bytes; set \
             `length` to the size of the whole file after the append"
        )
    };
    assert_eq!(bench.claim(&grown(5)), text(5));
    assert_eq!(bench.claim(&grown(4)), text(4));
    let cut = DiskOutput::Truncate { file: file(), length: 6 };
    assert_eq!(bench.claim(&cut), "cannot truncate the file `log` to 6 bytes: it has only 5");
    assert_eq!(bench.left_by(Death::Killed), (log(5), no_losses()), "nothing came of what was refused");
}

#[test]
fn short_file_is_detected_at_death_and_rename() {
    for written in [0, 4] {
        let mut bench = Bench::new();
        bench.write("log", written);
        bench.disk.apply(&DiskOutput::Append { file: name("log"), length: 5 }).unwrap();
        let expected =
            format!("the node told the simulated disk that the file `log` has 5 bytes, but it has {written}");
        assert_eq!(bench.claim(&DiskOutput::Rename { file: name("log"), to: name("other") }), expected);
        for death in [Death::Killed, Death::Crashed] {
            assert_eq!(bench.disk.survive(death).unwrap_err().to_string(), expected, "{death:?}");
        }
    }
}

impl Bench {
    /// Returns the line of the script whose fault may have made the node exit.
    fn exit_cause(&mut self, state: NodeState) -> Option<usize> {
        self.disk.exit_cause(state).map(|cause| cause.line)
    }
}

#[test]
fn new_disk_must_be_empty() {
    let mut bench = Bench::new();
    bench.write("log", 1);
    assert!(NodeDisk::new(NodeFiles::Memory(bench.directory.clone()), None).is_err());
}

// Faults without effect, and faults that make a node exit.

#[test]
fn unused_fault_is_reported_when_cleared_or_replaced_and_at_end() {
    let slow = DiskFault::Slow { by: Span::milliseconds(5) };
    let mut bench = Bench::new();
    for (fault, text) in [
        (DiskFault::Lie, "no-sync-skipped lie"),
        (DiskFault::Torn, "no-power-failure torn"),
        (DiskFault::Full, "no-exit-on-full-disk full"),
        (slow, "no-sync-delayed slow"),
    ] {
        bench.set_fault(fault);
        let told = bench.disk.unused_faults();
        assert_eq!(
            Vec::from_iter(told.iter().map(|told| (told.line, told.finding().signature()))),
            [(LINE, text.to_owned())]
        );
        assert_eq!(bench.disk.set_fault(fault, 8).unwrap(), told, "another one takes its place");
        assert_eq!(bench.unused_after(DiskFault::Heal), [text]);
        assert_eq!(bench.disk.unused_faults(), []);
        assert_eq!(bench.unused_after(DiskFault::Heal), ["no-disk-fault heal"]);
    }
}

#[test]
fn effective_fault_is_not_reported() {
    let mut bench = Bench::new();
    bench.set_fault(DiskFault::Lie).set_fault(DiskFault::Full).append("log", 2).sync("log");
    assert_eq!(bench.exit_cause(NodeState::Running), Some(LINE));
    assert_eq!(bench.disk.unused_faults(), []);
    assert_eq!(bench.unused_after(DiskFault::Heal), no_losses());
}

#[test]
fn redundant_sync_is_no_effect_of_lie() {
    let mut bench = Bench::new();
    bench.append("log", 2).sync("log").set_fault(DiskFault::Lie).sync("log");
    assert_eq!(bench.unused_after(DiskFault::Heal), ["no-sync-skipped lie"]);
}

#[test]
fn full_disk_excuses_exit_and_corruption_excuses_failed_start() {
    let mut bench = Bench::new();
    bench.append("log", 2).sync("log").set_fault(DiskFault::Lie);
    assert_eq!((bench.exit_cause(NodeState::Starting), bench.exit_cause(NodeState::Running)), (None, None));
    bench.set_fault(DiskFault::Flip { offset: 0 });
    assert_eq!((bench.exit_cause(NodeState::Starting), bench.exit_cause(NodeState::Running)), (Some(LINE), None));
    bench.disk.set_fault(DiskFault::Full, 8).unwrap();
    assert_eq!((bench.exit_cause(NodeState::Starting), bench.exit_cause(NodeState::Running)), (Some(8), Some(8)));
    assert_eq!(bench.disk.room(), DiskSpace::Full);
    bench.disk.set_fault(DiskFault::Heal, 9).unwrap();
    assert_eq!(bench.disk.room(), DiskSpace::Space);
    assert_eq!((bench.exit_cause(NodeState::Starting), bench.exit_cause(NodeState::Running)), (Some(LINE), None));
}

// Slow disks.

fn send(kind: &str) -> NodeOutput {
    NodeOutput::Send { to: NodeName::client(1), payload: Payload::text(kind, "{}") }
}

fn early(kind: &str) -> NodeOutput {
    NodeOutput::SendEarly { to: NodeName::server(2), payload: Payload::text(kind, "{}") }
}

fn timer() -> NodeOutput {
    NodeOutput::SetTimer { id: "t".into(), after: Span(1) }
}

/// Returns the outputs of a step that persists a frame. The log has `length` bytes after it.
fn keeping(length: u64, others: impl IntoIterator<Item = NodeOutput>) -> Vec<NodeOutput> {
    let append = NodeOutput::Disk(DiskOutput::Append { file: name("log"), length });
    let sync = NodeOutput::Disk(DiskOutput::Sync { file: name("log") });
    [append, early("early"), sync].into_iter().chain(others).collect()
}

impl Bench {
    /// Returns what happens at which time in a step at `now`, in milliseconds. What the step does to files is applied.
    fn delay(&mut self, now: u64, effects: Vec<NodeOutput>) -> Vec<String> {
        let due = self.disk.due_times(Time(0) + Span::milliseconds(now), &effects);
        let mut shown = Vec::new();
        for (index, effect) in effects.into_iter().enumerate() {
            if let Some(at) = due.get(index).copied().flatten() {
                self.disk.delay(effect, 0).unwrap();
                shown.push(match self.disk.delayed.back().expect("it waits") {
                    DelayedEffect::Sync(file, length) => format!("{at} synced {file} {length}"),
                    DelayedEffect::Effect(effect, _) => format!("{at} {}", show(effect)),
                });
            } else {
                if let NodeOutput::Disk(output) = &effect {
                    self.disk.apply(output).unwrap();
                }
                shown.push(format!("now {}", show(&effect)));
            }
        }
        shown
    }
}

fn show(effect: &NodeOutput) -> String {
    match effect {
        NodeOutput::Send { payload, .. } | NodeOutput::SendEarly { payload, .. } => payload.kind().to_owned(),
        NodeOutput::SetTimer { id, .. } => format!("set {id}"),
        NodeOutput::Disk(output) => output.to_string(),
        NodeOutput::CancelTimer { .. } | NodeOutput::Complete(_) => panic!("no step here holds {effect:?}"),
    }
}

fn slow(milliseconds: u64) -> DiskFault {
    DiskFault::Slow { by: Span::milliseconds(milliseconds) }
}

#[test]
fn slow_sync_delays_later_outputs() {
    let mut bench = Bench::new();
    bench.set_fault(slow(50));
    assert_eq!(
        bench.delay(0, keeping(512, [send("answer"), timer()])),
        ["now append log", "now early", "0.050000 synced log 512", "0.050000 answer", "now set t"]
    );
    assert_eq!(bench.disk.unused_faults(), []);
}

#[test]
fn slow_syncs_queue_and_each_covers_its_own_length() {
    let mut bench = Bench::new();
    bench.set_fault(slow(50));
    bench.delay(0, keeping(512, [send("first")]));
    assert_eq!(
        bench.delay(20, keeping(1024, [send("second")])),
        ["now append log", "now early", "0.100000 synced log 1024", "0.100000 second"]
    );
    assert_eq!(bench.delay(30, vec![send("third"), early("fourth")]), ["0.100000 third", "now fourth"]);
    bench.write("log", 1024);
    bench.disk.finish_sync(&name("log"), 512);
    assert_eq!(bench.left_by(Death::Crashed), (log(512), vec!["log 1".to_owned()]), "between the two");
}

#[test]
fn idle_or_healed_disk_delays_nothing() {
    let mut bench = Bench::new();
    bench.set_fault(slow(50));
    bench.delay(0, keeping(512, []));
    assert_eq!(bench.delay(50, vec![send("answer")]), ["now answer"]);
    bench.set_fault(DiskFault::Heal);
    let at = |milliseconds| Time(0) + Span::milliseconds(milliseconds);
    assert!(bench.disk.is_slow(at(49)) && !bench.disk.is_slow(at(50)));
}

/// A sync that was begun before the disk was healed still takes its time, and later effects do not overtake it.
#[test]
fn heal_does_not_shorten_pending_sync() {
    let mut bench = Bench::new();
    bench.set_fault(slow(50));
    bench.delay(0, keeping(512, []));
    bench.set_fault(DiskFault::Heal);
    assert_eq!(
        bench.delay(10, keeping(1024, [send("answer")])),
        ["now append log", "now early", "0.050000 synced log 1024", "0.050000 answer"]
    );
}

/// An answer must not overtake the sync of what it is about, because a crash could still remove that.
#[test]
fn zero_sync_time_keeps_order() {
    let mut bench = Bench::new();
    bench.set_fault(slow(0));
    assert_eq!(
        bench.delay(0, keeping(512, [send("answer")])),
        ["now append log", "now early", "now sync log", "now answer"]
    );
}

#[test]
fn rename_and_truncate_do_not_wait() {
    let mut bench = Bench::new();
    bench.set_fault(slow(50)).write("log", 512);
    let others = [
        NodeOutput::Disk(DiskOutput::Truncate { file: name("log"), length: 100 }),
        NodeOutput::Disk(DiskOutput::Sync { file: name("log") }),
        NodeOutput::Disk(DiskOutput::Rename { file: name("log"), to: name("old") }),
    ];
    assert_eq!(
        bench.delay(0, keeping(512, others))[2..],
        ["0.050000 synced log 512", "now truncate log", "0.100000 synced log 100", "now rename log old"]
    );
    let left: Vec<_> = bench.disk.delayed.iter().map(|delayed| format!("{delayed:?}")).collect();
    assert!(left.iter().all(|sync| sync.contains("old") && sync.ends_with(" 0)")), "{left:?}");
}

#[test]
fn pending_sync_of_truncated_file_saves_remainder() {
    let mut bench = Bench::new();
    bench.append("log", 20).truncate("log", 8);
    bench.disk.finish_sync(&name("log"), 20);
    assert_eq!(bench.left_by(Death::Crashed), (log(8), no_losses()));
}

#[test]
fn sync_of_missing_file_is_rejected_at_once() {
    let mut bench = Bench::new();
    bench.set_fault(slow(50));
    let sync = NodeOutput::Disk(DiskOutput::Sync { file: name("none") });
    assert!(bench.disk.delay(sync, 0).is_err());
}

#[test]
fn death_cancels_pending_syncs() {
    let mut bench = Bench::new();
    bench.set_fault(slow(50));
    bench.delay(0, keeping(512, [send("answer")]));
    bench.write("log", 512);
    assert_eq!(bench.left_by(Death::Crashed), (log(0), vec!["log 1".to_owned()]));
    assert_eq!(bench.delay(1, vec![send("of the next life")]), ["now of the next life"]);
}
