//! Tests the text of every mistake about the bytes of a script, and how the lines of any mistake are shown.

use splitbrain_core::base::limits;

use crate::tests::{NODES, TABLE, reading};
use crate::{Diagnostic, DiagnosticReport, LineParser, Source};

#[test]
fn control_characters() {
    insta::assert_snapshot!(reading("joinServer 0\nput\0 2 a 1\n\
        joinServer 1\x07\nkillServer 1\n#\u{85}\njoin\rServer 2\n\x1b[31mstabilize"), @r#"
    error: the line contains a NUL byte (U+0000)
     --> a.txt:2:4
      |
    2 | put␀ 2 a 1
      |    ^ U+0000
      |
      = help: a script cannot contain this character; if the file is in UTF-16, save it as UTF-8

    error: the line contains the control character U+0007
     --> a.txt:3:13
      |
    3 | joinServer 1␇
      |             ^ U+0007
      |
      = help: remove this character; a script cannot contain control characters

    error: the line contains the control character U+0085
     --> a.txt:5:2
      |
    5 | #�
      |  ^ U+0085
      |
      = help: remove this character; a script cannot contain control characters

    error: the line contains a carriage return (U+000D)
     --> a.txt:6:5
      |
    6 | join␍Server 2
      |     ^ U+000D
      |
      = help: remove this character; a script cannot contain control characters

    error: the line contains an escape character (U+001B)
     --> a.txt:7:1
      |
    7 | ␛[31mstabilize
      | ^ U+001B
      |
      = help: remove this character; a script cannot contain control characters

    5 errors; nothing was started
    "#);
}

#[test]
fn tabs_and_wide_characters() {
    insta::assert_snapshot!(reading(format!("{NODES}\tput 2\ta\u{e9}\u{65e5}\u{672c}\t1 \u{65e5} \u{672c}")), @r#"
    error: too many arguments for `put`
     --> a.txt:5:15
      |
    5 |     put 2    aé日本    1 日 本
      |                          ^^^^^ 2 extra arguments
      |
      = help: usage: put CLIENT KEY VALUE
              example: put 2 a 1

    1 error; nothing was started
    "#);
}

#[test]
fn invalid_utf_8_is_rejected() {
    insta::assert_snapshot!(reading(b"\xef\xbb\xbfjoinServer 0\nput 2 caf\xc3\xa9 \xe9\xff\nok\n\xc0"), @r#"
    error: line 2 is not valid UTF-8
     --> a.txt:2:12
      |
    2 | put 2 café ��
      |            ^
      |
      = help: save the file as UTF-8 text with LF line endings

    1 error; nothing was started
    "#);
}

#[test]
fn suspicious_values_are_stored_with_a_warning() {
    let text = format!(
        "{NODES}put 2 a 1;\nput 2 'b' \"2\"\nput 2 c\u{a0}d 3,\nput 2 ; ,\nc2: put 'e' \"f\"\n\
                        put 2 g \"issue #12\"\n"
    );
    let source = Source::from_bytes("a.txt", text.clone().into_bytes()).unwrap();
    let script = super::super::parse(&TABLE, &source).unwrap();
    let canonical: String = script.statements.iter().map(|statement| statement.canonical() + "\n").collect();
    assert!(canonical.starts_with(text.split_once("c2:").unwrap().0), "{canonical}");
    insta::assert_snapshot!(script.warnings.gaps().map(|gap| gap.in_script("a.txt")).collect::<Vec<_>>().join("\n"), @r#"
    warning: a.txt:5: `1;` is stored with its trailing `;`; arguments are separated by spaces (and 1 more like it)
    warning: a.txt:6: `'b'` is stored with its quotes (and 1 more like it)
    warning: a.txt:7: the key or value `c d` contains a no-break space (U+00A0)
    warning: a.txt:10: `"issue` has no closing quote, so the opening quote is stored too; if a `#` or `//` comment cut the string short, write the space before the comment as `\u0020`
    "#);
}

#[test]
fn look_alikes_are_normalized_or_reported() {
    let line = |text: &str| reading(format!("{NODES}{text}")).lines().skip(4).collect::<Vec<_>>().join("\n");
    assert_eq!(line("killServer\u{a0}0\n\u{feff}put\u{2003}2 a\u{200b} 1\n"), "killServer 0\nput 2 a 1");
    // The mistake is found on another line than the one with the character.
    assert_eq!(line("async a\u{200b} = put 2 a 1\nawait a"), "async a = put 2 a 1\nawait a");
    assert!(line("put 9 a\u{a0}b 1").ends_with("\n1 error; nothing was started"), "the blank is none of them");
    insta::assert_snapshot!(reading(format!("{NODES}put\u{a0}2 a\nkillServer 7\n")), @r"
    error: `put` is missing a value
     --> a.txt:5:8
      |
    5 | put 2 a
      |        ^ VALUE expected here
      |
      = help: usage: put CLIENT KEY VALUE
              example: put 2 a 1
              column 4 of the line contains a no-break space (U+00A0)

    error: server 7 has not joined the cluster
     --> a.txt:6:12
      |
    6 | killServer 7
      |            ^ not known here
      |
      = help: the servers that have joined are 0, 1
              usage: killServer ID
              example: killServer 0

    2 errors; nothing was started
    ");
    let mut parser = LineParser::new(&TABLE);
    assert!(parser.parse_line(1, "joinServer\u{a0}0").unwrap().is_some());
    let mistakes = parser.parse_line(2, "killServer\u{a0}1").unwrap_err();
    assert!(mistakes[0].help.as_ref().unwrap().ends_with("contains a no-break space (U+00A0)"), "{mistakes:?}");
}

#[test]
fn oversized_line_is_rejected() {
    let text = format!("joinServer 0\nput 2 a {}\nstabilize", "é".repeat(limits::SCRIPT_LINE_BYTES / 2));
    let shown = reading(text);
    assert!(shown.contains("error: the line is longer than 1048576 bytes\n --> a.txt:2:524293\n"), "{shown}");
    assert!(shown.len() < 1_000, "{} bytes", shown.len());
}

#[test]
fn long_line_is_truncated_around_its_error() {
    let text = format!("{NODES}\nput 2 {} v surplus {}", "k".repeat(500), "x".repeat(500));
    insta::assert_snapshot!(reading(text), @r#"
    error: too many arguments for `put`
     --> a.txt:6:510
      |
    6 | …kkkkkkkkkkkkkkkkkkkkkkkkkkk v surplus xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx…
      |                                ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^ 2 extra arguments
      |
      = help: usage: put CLIENT KEY VALUE
              example: put 2 a 1

    1 error; nothing was started
    "#);
}

#[test]
fn oversized_script_is_rejected() {
    let comment = format!("#{}\n", " ".repeat(limits::SCRIPT_LINE_BYTES / 2 - 2));
    let text = comment.repeat(limits::SCRIPT_BYTES / comment.len()) + "stabilize";
    let mistakes = Source::from_bytes("a.txt", text.into_bytes()).unwrap_err();
    insta::assert_snapshot!(mistakes, @r#"
    error: the script is longer than 67108864 bytes
       --> a.txt:129:1
        |
    129 | stabilize
        | ^ the limit is reached on this line
        |
        = help: split the script into files of at most 67108864 bytes

    1 error; nothing was started
    "#);
}

#[test]
fn errors_beyond_the_limit_are_counted() {
    let shown = reading("frobnicate\n".repeat(1_000));
    assert_eq!(shown.matches("error:").count(), limits::MISTAKES_SHOWN);
    assert!(shown.ends_with("\nfurther errors not shown: 900\n1000 errors; nothing was started"), "{shown}");
}

#[test]
fn a_note_on_a_line_with_a_longer_number_is_aligned() {
    let text = format!("{}killServer 0\n\njoinServer 0", "\n".repeat(8));
    insta::assert_snapshot!(reading(text), @r#"
    error: server 0 has not joined the cluster
      --> a.txt:9:12
       |
     9 | killServer 0
       |            ^ not known here
       |
       = help: the node joins later, on line 11; a node must join before it is used
    note: node 0 joins as a server here
      --> a.txt:11:1
       |
    11 | joinServer 0
       | ^^^^^^^^^^

    1 error; nothing was started
    "#);
}

#[test]
fn error_without_source_line_has_no_snippet() {
    let mut source = Source::empty("prompt");
    source.push_line("joinServer 0");
    let mut parser = LineParser::new(&TABLE);
    assert!(parser.parse_line(1, "joinServer 0").is_ok());
    let mistakes = parser.parse_line(2, "put 0 a").unwrap_err();
    assert_eq!(mistakes.len(), 2);
    insta::assert_snapshot!(DiagnosticReport::gather(&source, mistakes[..1].to_vec()).reports(), @r#"
    error: `put` expects a client here, but node 0 is a server
     --> prompt:2:5
     = help: no client has joined before this line
             usage: put CLIENT KEY VALUE
             example: put 2 a 1
    note: node 0 joined as a server here
     --> prompt:1:1
      |
    1 | joinServer 0
      | ^^^^^^^^^^
    "#);
}

#[test]
fn the_name_of_a_source_cannot_move_the_cursor() {
    let source = Source::from_bytes("a\u{1b}[2J.txt", b"x".to_vec()).unwrap();
    let mistakes = super::super::parse(&TABLE, &source).unwrap_err();
    assert!(mistakes.to_string().contains("--> a?[2J.txt:1:1"), "{mistakes}");
    let place = mistakes.shown()[0].place;
    assert_eq!(Diagnostic::new("m", place).label("l").help("h").also(place, "n").also, Some((place, "n".to_owned())));
}
