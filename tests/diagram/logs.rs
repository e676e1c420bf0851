//! Tests the merged log, in `master show --logs` and in the panel of the HTML report.

use std::collections::BTreeSet;

use test_needs::needs;

use super::show::shown;
use super::show_page::seen_of;

/// Servers that log more lines than the panel holds at once. Each line would be markup if the page did not escape it.
const TICKS: &str = r#"run "python3 -u -c 'import time; [(print(\"tick\", i, \"<img src=x>\"), time.sleep(0.01)) for i in range(9999)]'" network=ip
cluster servers=2
wait 1s
cut s1 s2
pause s2
wait 1s
resume s2
heal
wait 1s
expect exec s1 "echo red" == blue
"#;

#[test]
fn operations_and_faults_are_merged_in_the_order_of_their_events() {
    let script = "cluster servers=3 clients=2\nput c1 a 1\npartition s1 c1 | s2 s3 c2\nput c1 a 2\ncrash s3\n\
        expect get c2 a == 2\nrestart s3\nheal\n";
    let views = [&["--logs"][..], &["--logs", "--node", "s2", "--from", "3ms"], &["--logs", "--seed", "1,2"]];
    insta::assert_snapshot!(views.map(|options| shown(script, options)).join("\n"));
}

#[needs(namespaces, ptrace)]
#[test]
fn no_line_of_a_log_is_clipped_or_omitted() {
    let long = "word ".repeat(60) + "end";
    let script = format!("run \"sh -c 'seq 9; echo {long}; sleep 9'\" network=ip\ncluster servers=1\nwait 1s\n");
    let said = shown(&script, &["--logs"]);
    let logged: Vec<_> = said.lines().filter_map(|line| line.strip_prefix("0.000000  s1 | ")).collect();
    assert_eq!(logged, ["1", "2", "3", "4", "5", "6", "7", "8", "9", &long], "{said}");
}

#[needs(namespaces, ptrace, python3, "chromium|chromium-browser|google-chrome")]
#[test]
#[ignore = "slow"]
fn the_panel_follows_the_cursor_and_has_the_lines_of_the_terminal() {
    let seen = seen_of(TICKS, &[], include_str!("show_page/log.js"));
    insta::assert_snapshot!(seen["lines"].as_str().expect("a text").replace('\u{a0}', " "));

    let in_panel = seen["everyLine"].as_array().expect("a list").iter().map(|line| line.as_str().expect("a text"));
    let said = shown(TICKS, &["--logs"]);
    let printed = said.lines().filter(|line| line.starts_with(|letter: char| letter.is_ascii_digit()));
    let printed: BTreeSet<_> = printed.map(|line| line.replacen("  ", " ", 1).replacen(" | ", " ", 1)).collect();
    assert!(printed.len() > 400, "{said}");
    assert_eq!(in_panel.map(str::to_owned).collect::<BTreeSet<_>>(), printed);
}
