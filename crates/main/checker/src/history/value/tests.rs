//! Compares values in all their spellings.

use splitbrain_core::base::{Draw, Rng};

use super::*;

/// Each row has the spellings of one value, and no two rows are equal.
const VALUES: &[&[&str]] = &[
    &["nil"],
    &["true"],
    &["\"true\""],
    &["\"nil\""],
    &["0", "-0", "+0", "0N", "-0N", "0x0", "0/5"],
    &["1", "+1", "1N", "+1N", "0x1", "2r1", "3/3"],
    &["-255", "-255N", "-0xFF", "-0XffN", "-36r73", "-510/2"],
    &["\"1\"", "\"\\u0031\"", "\"\\61\""],
    &["\\1", "\\u0031", "\\o61"],
    &["1.0", "1.", "1e0", "+10E-1", "1.000"],
    &["1000.0", "1e3", "1.0E3", "1e+3"],
    &["0.0", "-0.0"],
    &["1M", "1.0M", "1.00M", "0.1e1M"],
    &["0M", "-0.0M", "0e5M"],
    &["-0.015M", "-15e-3M", "-0.0150M"],
    &["1e30M", "10e29M"],
    &["1/2", "2/4", "+1/2"],
    &["\"1/2\""],
    &["0.5"],
    &["9007199254740993"],
    &["9007199254740992"],
    &["18446744073709551615", "18446744073709551615N"],
    &["18446744073709551616", "+18446744073709551616N", "0x10000000000000000"],
    &["18446744073709551617N"],
    &["\"18446744073709551617\""],
    &["-9223372036854775808"],
    &["-9223372036854775809", "-9223372036854775809N"],
    &["##Inf", "1e999"],
    &["##-Inf"],
    &["##NaN"],
    &[":a"],
    &["\":a\""],
    &["\"\\uffff:a\""],
    &["a"],
    &["\"a\""],
    &["\\a"],
    &[":n/a"],
    &["\\newline", "\\u000A"],
    &["\\("],
    &["\"\\n\"", "\"\n\"", "\"\\u000a\""],
    &["\"\\b\\f\"", "\"\\u0008\\u000c\""],
    &["\"bf\""],
    &["\"😀\"", "\"\\ud83d\\ude00\""],
    &["\"a b\""],
    &["[]", "()"],
    &["#{}"],
    &["{}", "#:n{}"],
    &["{:n/a 1, :b 2, :m/c 3, n/d 4}", "#:n{:a 1 :_/b 2 :m/c 3 d 4}", "#:n {d 4 :m/c 3 :_/b 2 :a 1N}"],
    &["#my.Record{:a 1}", "#my.Record {:a +1}"],
    &["{:a 1}"],
    &["{:a \"1\"}"],
    &["#\"a\""],
    &["#uuid \"f81d4fae-7dec-11d0-a765-00a0c91e6bf6\"", "#uuid\"F81D4FAE-7DEC-11D0-A765-00A0C91E6BF6\""],
    &["\"f81d4fae-7dec-11d0-a765-00a0c91e6bf6\""],
    &["#inst \"2024-03-01T00:00:00.000-00:00\"", "#inst \"2024-03\"", "#inst \"2024-02-29T22:30:00-01:30\""],
    &["#inst \"2023-12-31T23:00:00.50Z\"", "#inst \"2024-01-01T01:00:00.5+02:00\""],
];

/// The model: values whose equality is that of Rust.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Model {
    Row(usize),
    List(Vec<Self>),
    Set(std::collections::BTreeSet<Self>),
    Map(BTreeMap<Self, Self>),
}

impl Model {
    /// Returns a random value. Collections are not empty, because [`VALUES`] has the empty ones.
    fn random(rng: &mut Rng, depth: u32) -> Self {
        let (kind, length) = (if depth == 0 { 0 } else { rng.below(4) }, 1 + rng.below(3));
        // The key `:a` is left out, so that no map equals a row.
        let row = std::iter::repeat_with(|| rng.index(VALUES.len())).find(|row| VALUES[*row] != [":a"]).unwrap();
        let mut item = || Self::random(rng, depth - 1);
        match kind {
            0 => Self::Row(row),
            1 => Self::List((0..length).map(|_| item()).collect()),
            2 => Self::Set((0..length).map(|_| item()).collect()),
            _ => Self::Map((0..length).map(|_| (item(), item())).collect()),
        }
    }

    fn spelled(&self, rng: &mut Rng) -> String {
        let (mut items, open, close): (Vec<_>, _, _) = match self {
            Self::Row(row) => return VALUES[*row][rng.index(VALUES[*row].len())].to_owned(),
            Self::List(items) => {
                let (open, close) = [("[", "]"), ("(", ")")][rng.index(2)];
                (items.iter().map(|item| item.spelled(rng)).collect(), open, close)
            }
            Self::Set(items) => (items.iter().map(|item| item.spelled(rng)).collect(), "#{", "}"),
            Self::Map(entries) => {
                let entry = |(key, value): (&Self, &Self)| format!("{} {}", key.spelled(rng), value.spelled(rng));
                (entries.iter().map(entry).collect(), "{", "}")
            }
        };
        if !matches!(self, Self::List(_)) {
            let first = rng.index(items.len());
            items.swap(0, first);
        }
        let gap = [" ", ",", "\r\n", " ; ] \"\n", " #_ [1 2] ", " #_#_ 1 2 "][rng.index(6)];
        format!("{open}{}{close}", items.join(gap))
    }
}

fn read(text: &str) -> Json {
    read_value(text).unwrap_or_else(|reason| panic!("{text}: {reason}"))
}

#[test]
fn only_equivalent_spellings_are_equal() {
    let all: Vec<_> = VALUES.iter().flat_map(|row| row.iter().map(move |text| (row, text, read(text)))).collect();
    for (row, text, value) in &all {
        for (other_row, other_text, other) in &all {
            assert_eq!(value == other, row == other_row, "{text} and {other_text}");
            assert_eq!(as_edn(value) == as_edn(other), row == other_row, "{text} and {other_text}");
        }
    }
}

#[test]
fn random_values_are_equal_exactly_if_their_models_are() {
    let mut rng = Rng::new(Draw::of(1).named("values"));
    let mut seen = BTreeMap::new();
    for round in 0..3_000 / test_series::one_of(10) as u32 {
        let model = Model::random(&mut rng, round % 4);
        let (one, other) = (model.spelled(&mut rng), model.spelled(&mut rng));
        let value = read(&one);
        assert_eq!(value, read(&other), "{one} and {other}");
        assert_eq!(value, read(&as_edn(&value)), "{one} is printed as EDN");
        assert_eq!(*seen.entry(as_edn(&value)).or_insert_with(|| model.clone()), model, "{one}");
    }
}

#[test]
fn invalid_values_are_rejected() {
    let invalid = r#"1x 1.2.3 017 1_000 1/0 0x 1e 1.5N .5 -.5 ##inf #'a ::a : 'a' “a” @a \foo "\q" "\ud83d" "\u12" "a
        #inst"today" #1[] ... {:a} {1,2,1N,3} #{1,+1} (] [1 1) # #_ 1,2"#;
    for text in invalid.split_whitespace() {
        assert!(read_value(text).is_err(), "{text}: {:?}", read_value(text));
    }
    assert!(read_value(&"[".repeat(100_000)).is_err() && read_value(&"#_".repeat(100_000)).is_err());
    assert_eq!(read(&("#_ 1 ".repeat(100_000) + "2")), 2);
}

#[test]
fn arbitrary_input_never_panics() {
    let pieces: Vec<_> =
        "{|}|[|]|(|)|#|#_|\"|\\|:f| 1|nil|;|\n|,|é|#x |0|e|M|-|/|u|#inst \"|2024|:".split('|').collect();
    let mut rng = Rng::new(Draw::of(1).named("edn"));
    let mut text = || (0..rng.below(9)).map(|_| pieces[rng.index(pieces.len())]).collect::<String>();
    let valid = (0..20_000).filter(|_| read_value(&text()).is_ok()).count();
    assert!((500..19_000).contains(&valid), "both happen often: {valid}");
}

#[test]
fn big_integers_in_json_are_not_rounded() {
    let exact = |text: &str| splitbrain_core::base::user_json::parse(text).unwrap();
    assert_eq!(exact(r#"{"a": [18446744073709551617, 1.5]}"#)["a"], read("[18446744073709551617N 1.5]"));
    assert_ne!(exact("-9223372036854775809"), exact("-9223372036854775810"));
}
