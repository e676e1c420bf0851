//! Checks that `undo` heals.

mod parse;

use super::*;

#[test]
fn a_lasting_fault_has_an_action_that_heals_it() {
    let undo = |line: &str| Action::parse(line).undo().map(|undo| undo.to_string());
    for (fault, heal) in [
        ("cut s1 s2,s3", "mend s1 s2,s3"),
        ("drop vote s1 -> *", "deliver vote s1 -> *"),
        ("hold * -> s2", "release * -> s2"),
        ("loss * * 30%", "loss * * 0%"),
        ("duplicate * * 30% after 3ms", "duplicate * * 0%"),
        ("delay s1 * 20ms", "delay s1 * 1ms"),
        ("delay * * 5ms jitter 4ms order any", "delay * * 1ms"),
        ("pause s1", "resume s1"),
        ("clock s1 rate 0.1", "clock s1 rate 1"),
        ("disk s1 full", "disk s1 heal"),
    ] {
        assert_eq!((undo(fault).as_deref(), undo(heal)), (Some(heal), None), "{fault}");
    }
    assert_eq!(undo("clock s1 jump -5s").as_deref(), Some("clock s1 jump +5s"));
    assert_eq!(["drop next 1 s1 -> s2", "disk s1 wipe", "kill s1", "wait 1s"].map(undo), [None, None, None, None]);
}
