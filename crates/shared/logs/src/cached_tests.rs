//! Recognizes a test runner that has printed an earlier result instead of running its tests.

/// Returns whether `go test` reports a package as cached, in its text or JSON format.
#[must_use]
pub fn has_cached_go_test(output: &str) -> bool {
    output.lines().any(|line| {
        let is_in_text = line.starts_with("ok  \t") && line.contains("\t(cached)");
        let is_in_json = line.contains(r#""Output":"ok  \t"#) && line.contains(r"\t(cached)");
        is_in_text || is_in_json
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_summary_of_a_package_counts() {
        assert!(has_cached_go_test("ok  \ta\t0.1s\nok  \tb\t(cached)\tcoverage: 5.0% of statements\n"));
        assert!(has_cached_go_test(r#"{"Action":"output","Output":"ok  \tb\t(cached)\n"}"#));
        assert!(!has_cached_go_test("ok  \ta\t0.1s\nchecking for gcc... (cached) gcc\n"));
    }
}
