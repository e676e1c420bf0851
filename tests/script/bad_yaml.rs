//! Tests scripts in YAML with errors: what `master` prints, which place it names, and that it starts nothing.
//!
//! Each case has a snapshot in `tests/script/snapshots/` with exit code, standard output and standard error.

use splitbrain_commands::TABLE;
use splitbrain_core::base::limits;
use splitbrain_script as script;
use splitbrain_script::{Notation, Source};

use super::refusals::{refusal_of, refused_use};
use crate::support::messages::assert_output;

/// Three servers and a client.
const CLUSTER: &str = "cluster: {servers: 3, clients: 1}\n";

/// Returns what `master` prints for a document that it has to refuse.
fn refused(document: impl Into<Vec<u8>>) -> String {
    refusal_of(document.into(), Some(Notation::Yaml))
}

/// Returns what `master` prints for steps that it has to refuse, in a document with a cluster.
fn refused_steps(steps: &str) -> String {
    refused(format!("{CLUSTER}steps:\n{steps}"))
}

/// Defines a test with a snapshot for each case.
macro_rules! cases {
    ($($name:ident: $output:expr;)*) => {
        $(
            #[test]
            fn $name() {
                assert_output!($output);
            }
        )*
    };
}

// The document.
cases! {
    top_level_list_is_rejected: refused_use(&["--format", "yaml"], "- heal\n");
    top_level_string_is_rejected: refused("--- heal\n");
    unknown_top_level_key_is_rejected: refused("cluster: {servers: 1}\nstep:\n  - heal\n");
    top_level_command_is_rejected: refused("---\nprotocol: raft\nsteps: []\n");
    non_list_steps_value_is_rejected: refused(format!("{CLUSTER}steps: heal\n"));
    empty_steps_value_is_rejected: refused("steps:\n");
    non_network_step_under_network_is_rejected: refused(format!("{CLUSTER}network:\n  - delay: [s1, s2, 5ms]\n  - stabilize\n"));
    second_document_is_rejected: refused("---\nsteps: [stabilize]\n---\nsteps: [heal]\n");
    duplicate_key_is_rejected: refused("steps: [stabilize]\ncluster: {servers: 1}\nsteps: []\n");
    yaml_directive_is_rejected: refused("%YAML 1.1\n---\nsteps: []\n");
    oversized_document_is_rejected: {
        // Wide characters reach the limit with less to parse.
        let comment = format!("# {}\n", "🦀".repeat(1_000));
        let comments = comment.repeat(limits::YAML_BYTES / comment.len());
        refused(format!("steps:\n{comments}{}", "  - stabilize\n".repeat(1_000)))
    };
}

// Features of YAML that scripts do not support.
cases! {
    anchor_with_alias_is_rejected: refused_steps("  - put: &write [c1, x, 1]\n  - put: *write\n");
    undefined_alias_is_rejected: refused_steps("  - get: *other\n");
    alias_bomb_is_rejected: {
        let level = |level: u32| format!("a{level}: &a{level} [{}]\n", format!("*a{}, ", level - 1).repeat(9));
        let bomb: String = (1..9).map(level).collect();
        refused(format!("a0: &a0 [x]\n{bomb}steps: []\n"))
    };
    merge_key_is_rejected: refused_steps("  - put: {<<: {client: c1}, key: a, value: 1}\n");
    tag_is_rejected: refused_steps("  - put: [c1, x, !!int 1]\n");
    list_as_key_is_rejected: refused_steps("  - [put, get]: [c1, x]\n");
    null_argument_is_rejected: refused_steps("  - put: [c1, x, null]\n  - put: [c1, ~, 1]\n  - get: {client: c1, key: }\n");
}

// Invalid YAML.
cases! {
    tab_indentation_is_rejected: refused_steps("\t- heal\n");
    nested_tab_indentation_is_rejected: refused_steps("  - put:\n\t- c1\n");
    unclosed_list_is_rejected: refused_steps("  - put: [c1, x, 1\n  - heal\n");
    unclosed_mapping_is_rejected: refused_steps("  - put: {client: c1, key: x\n");
    mismatched_bracket_is_rejected: refused_steps("  - put: [c1, x}\n");
    unclosed_quote_is_rejected: refused_steps("  - put: [c1, \"x, 1]\n");
    unknown_escape_is_rejected: refused_steps("  - put: [c1, \"\\q\", 1]\n");
    inconsistent_indentation_is_rejected: refused_steps("  - heal\n - stabilize\n");
    colon_in_a_plain_scalar_is_rejected: refused_steps("  - when: s1 sends write to s2: cut s1 s2\n");
    excessive_nesting_is_rejected: refused(format!("steps: {}\n", "[".repeat(limits::YAML_DEPTH + 1)));
    invalid_utf8_is_rejected: refused(b"steps:\n  - put: [c1, \xff, 1]\n".to_vec());
}

// Steps.
cases! {
    unknown_parameter_is_rejected: refused_steps("  - put: {client: c1, kye: color, value: blue}\n");
    missing_parameter_is_rejected: refused_steps("  - put: {client: c1, value: blue}\n");
    line_syntax_as_step_is_rejected: refused_steps("  - put c1 x 1\n  - put(c1, x, 1)\n");
    console_line_as_step_is_rejected: refused_steps("  - s1: [printBlockchain]\n");
    command_with_null_value_is_rejected: refused_steps("  - heal:\n  - put:\n");
    list_as_step_is_rejected: refused_steps("  - [heal]\n");
    second_command_in_a_step_is_rejected: refused_steps("  - put: [c1, x, 1]\n    get: [c1, x]\n");
    unknown_command_is_rejected: refused_steps("  - prnitStore: s1\n");
    argument_with_a_space_is_rejected: refused_steps("  - snapshot: {name: a, of: [\"s1 s2\"]}\n");
    mapping_as_argument_is_rejected: refused_steps("  - put: [c1, {key: x}, 1]\n");
    wrong_argument_type_is_rejected: refused_steps("  - wait: 5\n  - put: [s1, x, 1]\n  - cut: [s1, s1]\n");
    unknown_node_is_rejected: refused_steps("  - cut: [s1, s9]\n");
    block_without_a_list_is_rejected: refused_steps("  - par\n  - put: [c1, x, 1]\n  - end\n");
    console_step_without_a_line_is_rejected: refused_steps("  - at: {console: s1, lines: printBlockchain}\n");
    invalid_console_input_is_rejected: refused_steps("  - at: {console: c1, line: \"put 'a\"}\n  - at: {console: s1, line: printblockchain}\n");
    unsupported_async_command_is_rejected: refused_steps("  - async: {name: a, do: {stabilize: }}\n  - async: {name: b, do: stabilize}\n");
    unknown_message_type_is_rejected: refused_steps("  - drop: {messages: wirte s1 -> s2}\n");
}

// Several errors at once.
cases! {
    misspelled_cluster_causes_no_cascading_errors:
        refused("cluster: {servers: 3, clints: 2}\nsteps:\n  - put: [c1, x, 1]\n  - get: [c2, x]\n  - printStore: s4\n");
    errors_are_reported_in_document_order:
        refused("steps:\n  - put: [c1, x]\n  - bogus\n  - wait: 5\nnetwork:\n  - stabilize\ncluster: {servers: none}\n");
    errors_on_one_line_each_have_their_column:
        refused("{\"cluster\": {\"servers\": 2}, \"steps\": [{\"cut\": [\"s1\", \"s7\"]}, \"heel\", {\"wait\": 1}]}");
    earlier_errors_are_reported_with_a_syntax_error: refused_steps("  - put: &a [c1, x, 1]\n  - cut: [s1, s2\n");
}

/// Hostile documents are refused or parsed, and the message about them stays short. `cargo bench --bench growth` checks
/// that the time grows only with their length.
#[test]
#[ignore = "slow"]
fn hostile_documents_are_refused_or_read() {
    let bomb: String =
        (0..40).map(|level| format!("a{level}: &a{level} [{}]\n", format!("*a{}, ", level - 1).repeat(9))).collect();
    let documents = [
        bomb,
        "[".repeat(100_000),
        "{a: ".repeat(100_000),
        "- ".repeat(100_000),
        "steps:\n".to_owned() + &"- &a x\n".repeat(100_000),
        "steps:\n".to_owned() + &"# c\n".repeat(500_000),
        format!("steps: [{}", "stabilize, ".repeat(300_000)),
        format!("? {}\n", "a".repeat(1_000_000)),
        format!("steps: \"{}", "\\u00".repeat(500_000)),
        "steps: [".to_owned() + &"\"a\": ".repeat(200_000),
        "steps:\n".to_owned() + &"- {put: }\n".repeat(200_000),
        "--- |\n".to_owned() + &" a\n".repeat(500_000),
        "---\n".repeat(100_000),
        format!("steps:\n{}{}", "- heal\n".repeat(20_000), "\n".repeat(2_000_000)),
        format!("steps:\n- put: {}", "a ".repeat(400_000)),
    ];
    for document in documents {
        let mut source = Source::from_bytes("a", document.into_bytes()).unwrap();
        source.notation = Notation::Yaml;
        let output = script::parse(&TABLE, &source).map_or_else(|errors| errors.to_string(), |_| String::new());
        assert!(output.len() < 100_000, "{} bytes of errors: {output:.1000}", output.len());
    }
}
