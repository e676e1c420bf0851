//! Checks where a plan has its windows, and what its edits print.

use splitbrain_core::base::{Span, Time};

use super::windows::WindowKind;
use super::*;
use crate::action::LinkAction::Cut;
use crate::action::ServerAction::{Kill, Pause, Resume};
use crate::action::tests::{between, on, wait_ms};
use crate::run::live::parse_schedule;

const CLUSTER: &str = "cluster servers=2 clients=1\n";

fn compiled(script: &str) -> Plan {
    Plan::compile(&parse_schedule(script, None).unwrap())
}

fn with_windows(lines: &str) -> Plan {
    compiled(&format!("{CLUSTER}{lines}")).with_windows().unwrap()
}

fn filled(lines: &str, faults: &[(usize, Vec<Action>)]) -> Plan {
    with_windows(lines).with_faults(&faults.iter().cloned().collect())
}

#[test]
fn only_the_first_line_sets_the_seed() {
    for script in ["seed 7\ncluster servers=1\n", "cluster seed=7 servers=1\n", "cluster: {servers: 1, seed: 7}\n"] {
        let plan = compiled(script);
        assert_eq!(plan.to_string(), "seed 7\ncluster servers=1\n");
        assert_eq!(plan.lines[1].statement().unwrap().action.facts().seed, None);
    }
}

#[test]
fn a_window_is_marked_or_follows_the_workload_or_the_script() {
    for (lines, kind, position, seconds) in [
        ("wait 1s\nexit\n", WindowKind::Default, 3, 10),
        ("workload lin-kv time=20s\njoinServer 3\nwait 1s\njoinServer 4\n", WindowKind::Workload, 4, 14),
        ("workload lin-kv time=4s\n", WindowKind::Workload, 3, 1),
        ("workload lin-kv\nnemesis for 2s\n", WindowKind::Period, 4, 2),
    ] {
        let plan = with_windows(lines);
        let slot = plan.first_slot();
        assert_eq!(
            (plan.windows[0].kind, slot.position, slot.time),
            (kind, position, Span::seconds(seconds)),
            "{lines}"
        );
    }
}

#[test]
fn a_period_keeps_the_lines_and_the_time_of_the_user() {
    let period = "nemesis begin\nwait 1s\nwait 1s\npause s1\npar\nput c1 x 1\nend\nnemesis end\nwait 3s\n";
    assert_eq!(
        filled(period, &[(3, vec![wait_ms(10), on(Kill, 2)]), (7, vec![between(Cut, 1, 2)])]).to_string(),
        format!(
            "seed 1\n{CLUSTER}nemesis begin\nwait 10ms\nkill s2\nwait 1990ms\nmay pause s1\npar\nput c1 x 1\nend\n\
             cut s1 s2\nnetwork reset\nrestart all\nnemesis end\nwait 3s\n"
        )
    );
}

#[test]
fn a_wait_after_the_recovery_is_no_fault() {
    let unfilled = with_windows("workload lin-kv\n");
    let mut run = filled("workload lin-kv\n", &[(3, vec![between(Cut, 1, 2), wait_ms(1_000)])]);
    let script = run.to_string();
    run.lines.push(PlanLine::fault(wait_ms(500)));
    assert_eq!(unfilled.with_faults(&run.faults()).to_string(), script);
}

#[test]
fn each_period_heals_its_own_faults() {
    assert_eq!(
        filled("nemesis for 1s\nnemesis for 3s\n", &[(3, vec![on(Kill, 1)]), (5, vec![wait_ms(4_000), on(Pause, 2)])])
            .to_string(),
        format!(
            "seed 1\n{CLUSTER}nemesis begin\nkill s1\nwait 1s\nnetwork reset\nrestart all\nnemesis end\n\
             nemesis begin\nwait 4s\npause s2\nnetwork reset\nresume all\nnemesis end\n"
        )
    );
}

#[test]
fn a_fault_is_not_confused_with_an_equal_line_of_the_user() {
    let faults = vec![wait_ms(1_000), on(Pause, 1), on(Resume, 1)];
    let plan = filled("nemesis begin\nwait 1s\npause s1\nnemesis end\n", &[(3, faults.clone())]);
    assert_eq!(plan.faults(), [(3, faults)].into());
}

#[test]
fn a_check_must_be_able_to_see_the_faults() {
    for (lines, expected) in [
        ("nemesis for 1s\nsnapshot state exec=\"a\"", false),
        ("nemesis for 1s\nexpect alive s1", true),
        ("nemesis for 1s\nexec s1 \"a\"", true),
        ("nemesis begin\nexec s1 \"a\"\nnemesis end", false),
        ("exec s1 \"a\"", false),
        ("async a = exec s1 \"a\"", true),
    ] {
        let plan = compiled(&format!("run \"a\" network=ip\n{CLUSTER}{lines}")).with_windows().unwrap();
        assert_eq!(plan.has_check_from(plan.first_slot().position), expected, "{lines}");
    }
}

#[test]
fn each_stall_follows_the_run_line_of_its_node() {
    let mut plan =
        compiled("run \"a\" threads=random network=ip\njoinServer 1\nrun \"b threads=random\"\njoinServer 2\n");
    plan.set_default_threads(ThreadMode::Random);
    let stalls = [2, 1].map(NodeName::server).map(|node| {
        let place = "f".to_owned();
        StallCommand { node, after: Time(0), place, hit: 1, duration: Span(1), incarnation: None, code: None }
    });
    assert_eq!(
        plan.with_stalls(&stalls, &plan.run_numbers()).to_string(),
        "seed 1\nrun \"a\" network=ip threads=scripted\nmay stall s1 for 1us at \"f\"\njoinServer 1\n\
         run \"b threads=random\" threads=scripted\nmay stall s2 for 1us at \"f\"\njoinServer 2\n"
    );
}

#[test]
fn may_precedes_only_the_lines_that_the_faults_can_make_miss() {
    let optional = |lines: &str, faults: Vec<Action>| {
        let plan = compiled(&format!("cluster servers=3 protocol=raft\n{lines}")).with_windows().unwrap();
        let script = plan.with_faults(&[(plan.first_slot().position, faults)].into()).to_string();
        parse_schedule(&script, None).unwrap();
        Vec::from_iter(script.lines().filter_map(|line| Some(line.strip_prefix("may ")?.to_owned())))
    };
    let lines = "kill follower\nwhen s1 dies: kill s3\nnemesis begin\nwait 1s\npause s2\nmust resume all\nnemesis end\n\
                 pause s1\ncrash leader\nmay pause s3\nexpect alive leader\n";
    let when = "when s1 dies: kill s3";
    assert_eq!(optional(lines, vec![]), ["pause s3"]);
    assert_eq!(optional(lines, vec![between(Cut, 1, 2)]), [when, "crash leader", "pause s3"]);
    assert_eq!(optional(lines, vec![on(Kill, 2)]), [when, "pause s2", "crash leader", "pause s3"]);
    assert_eq!(optional("nemesis for 1s\n", vec![on(Pause, 1), on(Kill, 2), on(Pause, 3)]), ["pause s3"]);
}
