//! Random JSON keeps its digits on its way through scripts, messages, services, adapters, histories and reports.

use std::fs;

use splitbrain_core::base::{Draw, Rng};
use test_needs::needs;

use crate::support::binary::{Run, golden, master_in};
use crate::support::project::Project;

/// 2^70 + 1, which is short enough for a line of a report.
const LARGE: &str = "1180591620717411303425";

fn digits(rng: &mut Rng) -> String {
    let length = rng.one_of(&[1, 3, 16, 19, 20, 40]);
    (0..length).map(|index| if index == 0 { 1 + rng.below(9) } else { rng.below(10) }.to_string()).collect()
}

fn random_json(rng: &mut Rng) -> String {
    let sign = rng.one_of(&["", "-"]);
    match rng.below(7) {
        0 => format!("{sign}{}", digits(rng)),
        1 => format!("{sign}{}.{}", digits(rng), digits(rng)),
        2 => format!("{sign}0.{}0{}{}", digits(rng), rng.one_of(&["e", "E+", "e-0"]), rng.below(400)),
        3 => rng.one_of(&["-0", "1.0", "null", r#""1.50""#, r#""\uffff1.50""#]).to_owned(),
        4 => (946_684_800.0 + rng.below(1_000) as f64 / 7.0).to_string(),
        5 => format!("[{},{}]", random_json(rng), random_json(rng)),
        _ => format!(r#"{{"a":{}}}"#, random_json(rng)),
    }
}

/// Sends `server` random values after `start`, with further `fields` in each request.
fn assert_unchanged(start: &str, server: &str, fields: &str) {
    let project = Project::with_files(&[("verbatim.py", include_str!("../maelstrom/verbatim.py"))]);
    let mut rng = Rng::new(Draw::of(1).named(fields));
    let mut values: Vec<_> = (0..60).map(|_| format!(r#"["<",{},">"]"#, random_json(&mut rng))).collect();
    values.push(format!(r#"["<",{LARGE},">"]"#));
    let calls: String =
        values.iter().map(|value| format!("call {server} {{\"type\":\"echo\",{fields}\"echo\":{value}}}\n")).collect();
    let master =
        |arguments: &[&str], script: &str| golden(&Run::begin(master_in(project.path()).args(arguments), script).end());
    let printed = master(&["--out", "run"], &format!("{start}\n{calls}"));
    let history = fs::read_to_string(project.join("run/history.jsonl")).unwrap();
    let report = master(&["show", "run"], "");
    assert!(printed.starts_with("exit code: 0\n") && report.starts_with("exit code: 0\n"), "{printed}{report}");
    for value in &values {
        assert!(printed.contains(&format!("{{\"echo\":{value},")), "{value}: {printed}");
        assert!(history.matches(value).count() >= 2, "{value}: {history}");
    }
    assert!(report.contains(LARGE), "{report}");
    assert!(!report.contains('\u{ffff}') && !history.contains('\u{ffff}'), "{report}");
}

#[needs(python3, ptrace)]
#[test]
fn json_passes_through_messages_and_services() {
    for service in ["lin-kv", "seq-kv"] {
        assert_unchanged("run \"python3 -S verbatim.py\"\nnodes 1", "n0", &format!("\"service\":\"{service}\","));
    }
}

#[needs(python3, ptrace)]
#[test]
fn json_passes_through_adapters() {
    assert_unchanged(
        "run \"sleep infinity\" network=ip adapter=\"python3 -S verbatim.py\"\ncluster servers=1",
        "s1",
        "",
    );
}
