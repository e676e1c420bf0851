//! Tests the comparison of golden files with wildcards.

use splitbrain_core::base::limits::UNORDERED_PATTERNS;
use test_series::one_of;

use super::*;
use crate::header::WILDCARDS_HEADER;

/// Returns the difference as it is shown, or an empty text if the run matches.
fn difference(golden: &str, found: &str) -> String {
    match compare(&format!("{WILDCARDS_HEADER}\n{golden}"), found) {
        Ok(difference) => difference.map_or_else(String::new, |difference| difference.to_string()),
        Err(fault) => fault.to_string(),
    }
}

fn after_accepting(golden: &str, found: &str) -> String {
    let golden = format!("{WILDCARDS_HEADER}\n{golden}");
    let text = accepted(&golden, found).unwrap();
    assert_eq!(compare(&text, found), Ok(None), "{text}");
    text.strip_prefix("# with holes\n").unwrap().to_owned()
}

#[test]
fn wildcards_match_and_names_keep_their_values() {
    let golden = "# who leads is free\n0 leader={leader}\n* {leader} wrote *\n";
    assert_eq!(difference(golden, "0 leader=s1\n5 s1 wrote x\n"), "");
    insta::assert_snapshot!(difference(golden, "0 leader=s1\n5 s2 wrote x\n"), @r"
    @@ -1,4 +1,2 @@
     # with holes
     # who leads is free
     0 leader={leader}
    -* {leader} wrote *
    \ {leader} was bound to s1 on line 3
    +5 s2 wrote x
    ");
    insta::assert_snapshot!(difference(golden, "0 leader=s1\n"), @r"
    @@ -1,4 +1,1 @@
     # with holes
     # who leads is free
     0 leader={leader}
    -* {leader} wrote *
    ");
}

#[test]
fn unordered_lines_are_a_set() {
    let golden = "first\n# unordered\na *\nb {x}\nb {y}\n# end\nlast {x}\n";
    assert_eq!(difference(golden, "first\nb 1\na 5\nb 2\nlast 1\n"), "");
    assert_eq!(difference(golden, "first\nb 1\nb 2\na 5\nlast 1\n"), "");
    insta::assert_snapshot!(difference(golden, "first\nb 1\na 5\na 6\nlast 1\n"), @r"
    @@ -3,6 +2,4 @@
     # unordered
     a *
     b {x}
    -b {y}
    +a 6
     # end
     last {x}
    ");
    assert!(difference(golden, "b 1\nfirst\na 5\nb 2\nlast 1\n").contains("+b 1"));
    assert!(difference(golden, "first\nb 1\na 5\nb 2\nb 2\nlast 1\n").contains("+b 2"), "a set counts its lines");
    let tangled = "# unordered\n* *\nk:* *\nk:1 *\n# end\n";
    assert_eq!(difference(tangled, "k:1 a\nk:1 b\nk:1 c\n"), "");
    assert_eq!(difference(tangled, "k:1 a\nx b\nk:2 c\n"), "");
    assert!(!difference(tangled, "k:1 a\nx b\nx c\n").is_empty());
}

/// Returns an unordered block with these lines.
fn block(lines: impl Iterator<Item = String>) -> String {
    let lines: String = lines.map(|line| format!("{line}\n")).collect();
    format!("# unordered\n{lines}# end\n")
}

fn run(lines: impl Iterator<Item = String>) -> String {
    lines.map(|line| format!("{line}\n")).collect()
}

#[test]
fn too_ambiguous_block_is_rejected() {
    // Each `{b…}` may match any of the lines, and `{a}` would need the same value in two lines, which is impossible.
    let golden =
        block((0..12).map(|number| format!("x {{b{number}}} *")).chain(["{a} y *".to_owned(), "{a} z *".to_owned()]));
    let found =
        run((0..12).map(|number| format!("x {number} {number}")).chain(["1 y 1".to_owned(), "2 z 1".to_owned()]));
    insta::assert_snapshot!(
        difference(&golden, &found),
        @"line 2: this `# unordered` block can be matched in too many ways; use fewer wildcards in it"
    );
    let golden = block((0..=UNORDERED_PATTERNS).map(|number| format!("{number} *")));
    insta::assert_snapshot!(
        difference(&golden, ""),
        @"line 2: this `# unordered` block has 3001 distinct lines with wildcards, but the limit is 3000; split it into several blocks"
    );
}

#[test]
#[ignore = "slow"]
fn a_long_block_matches_in_any_order() {
    let shapes: [fn(usize) -> String; 5] = [
        |number| format!("line {number}"),
        |number| format!("line {number} id:*"),
        |_| "line * *".to_owned(),
        |number| format!("line {number} id:{{name_{number}}}"),
        |number| if number % 2 == 0 { format!("line {number}") } else { "* * *".to_owned() },
    ];
    for (shape, lines) in shapes.into_iter().zip([8_000, 3_000, 8_000, 3_000, 8_000]) {
        let line = |number| {
            if shape(number).contains(['*', '{']) {
                format!("line {number} id:{}", number * 7)
            } else {
                format!("line {number}")
            }
        };
        let golden = block((0..lines).map(shape));
        assert_eq!(difference(&golden, &run((0..lines).rev().map(line))), "", "{}", shape(1));
        let other = run((0..lines).rev().map(|number| if number == 4 { "other".to_owned() } else { line(number) }));
        let difference = difference(&golden, &other);
        assert!(difference.contains("\n+other\n") && difference.matches("\n-").count() == 1, "{difference}");
    }
}

#[test]
fn wildcard_lines_match_in_any_order() {
    // Only one assignment is possible: only `* a` matches `2 a`, so that `1 *` must match `1 a`.
    let golden = block((0..12).map(|number| format!("* {}", (b'a' + number) as char)).chain(["1 *".to_owned()]));
    let found = run((0..12).map(|number| format!("1 {}", (b'a' + number) as char)).chain(["2 a".to_owned()]));
    assert_eq!(difference(&golden, &found), "");
    // With too few lines of one shape and too many of the other, the run differs. No limit may be reached.
    let golden = block((0..40).map(|number| format!("{} *", ["x", "y"][number % 2])));
    let found = run((0..40).map(|number| format!("{} {number}", if number < 21 { "x" } else { "y" })));
    let difference = difference(&golden, &found);
    assert!(difference.contains("\n-y *\n") && difference.contains("\n+x 20\n"), "{difference}");
}

#[test]
fn a_long_block_may_differ_wholly() {
    let lines = 1_000 / one_of(3);
    for golden in [|number| format!("a {number}"), |number| format!("a {number} *"), |number| format!("* {number} a")] {
        let golden = block((0..lines).map(golden));
        let found = run((0..lines).map(|number| format!("b {number} c")));
        let shown = difference(&golden, &found);
        assert!(shown.contains("\n-") && shown.ends_with("more lines\n"), "{shown}");
    }
}

#[test]
fn syntax_errors_have_line_numbers() {
    insta::assert_snapshot!(difference("a\n# unordered\nb\n", ""), @"line 3: `# unordered` has no matching `# end`");
    insta::assert_snapshot!(difference("a\n# end\n", ""), @"line 3: `# end` has no matching `# unordered`");
    insta::assert_snapshot!(
        difference("# unordered\n# unordered\n# end\n", ""),
        @"line 3: `# unordered` blocks cannot be nested; close the one on line 2 with `# end` first"
    );
    assert!(difference("a {B}\n", "").starts_with("line 2: invalid wildcard `{B}`"));
}

#[test]
fn accepting_keeps_what_matches() {
    let golden = "# who leads is free\n* leader={leader}\nold\n# then\n* {leader} wrote\n";
    insta::assert_snapshot!(after_accepting(golden, "0 leader=s1\nnew *\n5 s1 wrote\n# x\n"), @r"
    # who leads is free
    * leader={leader}
    new \*
    # then
    * {leader} wrote
    \# x
    ");
    let block = "# unordered\na *\nb *\n# end\nlast\n";
    insta::assert_snapshot!(after_accepting(block, "c 1\na 1\nlast\n"), @r"
    # unordered
    a *
    c 1
    # end
    last
    ");
    insta::assert_snapshot!(after_accepting(block, "b 1\na 1\nmore\nlast\n"), @r"
    # unordered
    a *
    b *
    # end
    more
    last
    ");
    insta::assert_snapshot!(after_accepting("# unordered\na\n# end\n", "a\nb\n"), @r"
    # unordered
    a
    # end
    b
    ");
}

#[test]
fn only_the_header_enables_wildcards() {
    let has_wildcards = |golden| Header::of(golden).has_wildcards;
    assert!(has_wildcards("# with holes\na\n"));
    assert!(!has_wildcards("a\n# with holes\n"));
    assert!(!has_wildcards("# with holes!\n"));
    assert_eq!(difference("", ""), "");
    assert!(difference("", "a\n").contains("+a"));
    assert!(difference("a\n", "").contains("-a"));
    assert_eq!(difference("a", "a\n"), "", "line breaks at the end are not compared");
}

proptest::proptest! {
    #[test]
    fn what_was_accepted_matches_or_is_refused(
        golden in proptest::collection::vec("(a|b|\\*|\\{x\\}|c:\\{x\\}|a \\{x\\}|# unordered|# end)", 0..10),
        found in proptest::collection::vec("(a|b|1|c:1|c:2|a 1|a 2|#|\\{x\\})", 0..10),
    ) {
        let golden = format!("{WILDCARDS_HEADER}\n{}\n", golden.join("\n"));
        let found: String = found.iter().map(|line| format!("{line}\n")).collect();
        if let Ok(text) = accepted(&golden, &found) {
            proptest::prop_assert_eq!(compare(&text, &found), Ok(None), "{}", text);
        }
    }
}

/// New lines of the run are inserted after the header, which says that the golden file has wildcards.
#[test]
fn new_first_line_follows_the_header() {
    let golden = "# with holes\n# a remark\n* put c1 x 1\n";
    let run = "0.000000 seed 7\n0.000000 put c1 x 1\n";
    let accepted = accepted(golden, run).unwrap();
    assert!(accepted.starts_with("# with holes\n") && accepted.contains("* put c1 x 1\n"), "{accepted}");
    assert_eq!(super::accepted(&accepted, run).unwrap(), accepted);
}
