//! Runs `examples/application`, and compares it with the guide that shows it.

use test_needs::needs;

use crate::support::binary::golden;
use crate::support::manual::read_page;
use crate::support::project::Project;

const GUIDE: &str = "docs/bugs/applications.md";
const SCRIPT: &str = include_str!("../../examples/application/shop.txt");

#[needs("/usr/bin/python3 with redis", "redis-server", "redis-cli", curl, ptrace)]
#[test]
#[ignore = "slow"]
fn the_sweep_finds_the_lost_order_and_the_fix_passes() {
    let commands: String = SCRIPT.split_inclusive('\n').filter(|line| !line.starts_with('#')).collect();
    assert!(read_page(GUIDE).contains(&commands), "the guide shows another script");
    let project = Project::with_files(&[
        ("shop.txt", SCRIPT),
        ("api.py", include_str!("../../examples/application/api.py")),
        ("worker.py", include_str!("../../examples/application/worker.py")),
        ("load.sh", include_str!("../../examples/application/load.sh")),
        ("check.sh", include_str!("../../examples/application/check.sh")),
    ]);

    // Each run starts the whole application, so this tries one schedule and does not shrink it.
    let sweep = project.run_line("explore --script shop.txt --calls lose-request --seeds 1 --shrink-limit 0");
    let report = golden(&sweep);
    assert_eq!(sweep.status.code(), Some(1), "{report}");
    for words in ["intercept worker db \"SADD shipped\" lose-request", "was not shipped", "has the ID 78cd34d5"] {
        assert!(report.contains(words), "no `{words}` in {report}");
        assert!(read_page(GUIDE).contains(words), "no `{words}` in the guide");
    }

    let fixed = project.run_line("scripts/found/script-1.txt --set ack=late");
    // The script is not shrunk, so it also names a call that the fix has replaced.
    assert!(fixed.status.success(), "{}", golden(&fixed));
}
