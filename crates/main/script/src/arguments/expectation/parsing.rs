//! Parses an expectation. Its grammar is in the parent module.

use splitbrain_core::base::NodeKind;

use crate::arguments::comparison::is_operator;
use crate::arguments::expectation::{Claim, ClaimSense, Expectation, PrintedPart};
use crate::arguments::kind::{parameter_kinds, with_text};
use crate::arguments::pattern::OutputPattern;
use crate::arguments::reader::ArgumentReader;
use crate::arguments::text_condition::{TextCondition, is_relation};
use crate::diagnostic::Diagnostic;
use crate::doubtful_words::without_punctuation;
use crate::excerpt::in_backquotes;
use crate::nearest::nearest_choice;
use crate::parameter::Syntax;
use crate::reference::{Role, Target};
use crate::words::Word;

/// The words with which a claim begins.
const SUBJECTS: [&str; 17] = [
    "get", "leader", "term", "messages", "store", "stores", "chains", "chain", "alive", "answered", "exec", "output",
    "outputs", "exit", "role", "log", "queue",
];

/// The roles that servers report.
const ROLES: [&str; 4] = ["leader", "follower", "candidate", "learner"];

parameter_kinds! {
    Expectation: Expectation, Claim, |_| "[not] CONDITION".to_owned() => |reader, _, word| {
        reader.expectation(word).map(with_text)
    };
}

impl<'r> ArgumentReader<'r> {
    fn expectation(&mut self, word: &Word<'r>) -> Option<Expectation> {
        let (written, subject) = match word.text {
            "not" => (ClaimSense::HoldsNot, self.word_after(word, &SUBJECTS.join("|"))?),
            _ => (ClaimSense::Holds, word.clone()),
        };
        let mut sense = written;
        let Some(claim) = self.claim(&subject, &mut sense) else {
            // The words after an invalid claim may belong to it.
            self.skip_rest();
            return None;
        };
        Some(Expectation { sense, claim, is_inequality: sense != written })
    }

    /// Parses the claim that begins with `subject`. A `!=` that means `not` changes `sense`.
    fn claim(&mut self, subject: &Word<'r>, sense: &mut ClaimSense) -> Option<Claim> {
        match subject.text {
            "get" => self.get_claim(subject, sense),
            "store" if self.peek().is_some_and(|word| word.text == "equal") => {
                self.refuse_as(subject, "expected `stores equal`, found `store equal`", "did you mean `stores`?")
            }
            "store" => self.store_claim(subject, sense),
            "leader" if self.has_text_relation() => self.printed_claim(PrintedPart::Leader, Vec::new(), subject, sense),
            "leader" => self.leader_claim(subject),
            "term" => self.term_claim(subject, sense),
            "role" => self.claim_about_each(PrintedPart::Role, subject, sense),
            "log" => self.claim_about_each(PrintedPart::Log, subject, sense),
            "queue" => self.claim_about_each(PrintedPart::Queue, subject, sense),
            "messages" => self.message_claim(subject).map(Claim::Messages),
            "stores" => self.equal_servers(subject).map(Claim::StoresEqual),
            "chain" if self.peek().is_some_and(|word| word.text == "equal") => {
                self.refuse_as(subject, "expected `chains equal`, found `chain equal`", "did you mean `chains`?")
            }
            "chains" => self.equal_servers(subject).map(Claim::ChainsEqual),
            "chain" => self.chain_claim(subject, sense),
            "alive" => self.servers_after(subject).map(|(servers, _)| Claim::Alive(servers)),
            "answered" => {
                let name = self.word_after(subject, "NAME")?;
                if self.has_begun(&name) { Some(Claim::Answered(name.text.to_owned())) } else { None }
            }
            "exec" => self.exec_claim(subject, sense),
            "output" => {
                let word = self.word_after(subject, "NODES contains TEXT")?;
                let nodes = self.listed_targets(None, &word);
                let wanted = self.text_condition(&word, sense)?;
                Some(Claim::Output(nodes?, wanted))
            }
            "outputs" => self.equal_servers(subject).map(Claim::OutputsEqual),
            "exit" => {
                let word = self.word_after(subject, "NODES")?;
                self.listed_targets(None, &word).map(Claim::Exit)
            }
            _ if self.reports_missing_spaces(subject) => None,
            _ => {
                self.report(subject.range.clone(), |_, place| {
                    Diagnostic::new(format!("unknown assertion {}", in_backquotes(subject.text)), place)
                        .label(format!("expected one of {}", SUBJECTS.join(", ")))
                        .did_you_mean(nearest_choice(subject.text, SUBJECTS))
                });
                None
            }
        }
    }

    /// Parses `get C KEY == VALUE`.
    fn get_claim(&mut self, subject: &Word<'r>, sense: &mut ClaimSense) -> Option<Claim> {
        let client = self.word_after(subject, "CLIENT KEY == VALUE")?;
        // An unknown client is no reason to stop: the words after it are checked as well.
        let reference = self.known_node(Some(NodeKind::Client), &client);
        let (key, wanted) = self.entry_after(&client, sense)?;
        Some(Claim::Get { client: reference?, key, wanted })
    }

    /// Parses `store SERVERS KEY == VALUE`, or the same without a key.
    fn store_claim(&mut self, subject: &Word<'r>, sense: &mut ClaimSense) -> Option<Claim> {
        let (servers, word) = self.servers_after(subject)?;
        // A key may be named like an operator.
        let begins_condition = |word: Option<Word<'_>>| word.is_some_and(|word| is_relation(word.text));
        if begins_condition(self.peek()) && !begins_condition(self.peek_second()) {
            return self.printed_claim(PrintedPart::Store, servers, &word, sense);
        }
        let (key, wanted) = self.entry_after(&word, sense)?;
        Some(Claim::Store { servers, key, wanted })
    }

    /// Parses a key and the condition on its value, after the word `before`.
    fn entry_after(&mut self, before: &Word<'_>, sense: &mut ClaimSense) -> Option<(String, TextCondition)> {
        let (word, key) = self.datum_after(before, "KEY == VALUE")?;
        if self.peek().is_some_and(|word| is_relation(word.text) && !["==", "!="].contains(&word.text)) {
            return Some((key, self.condition_on_state(&word, sense)?));
        }
        let equals = self.equals_after(&word, "VALUE")?;
        self.negate_if_unequal(&equals, sense)?;
        let (_, value) = self.datum_after(&equals, "VALUE")?;
        Some((key, TextCondition::Equal(value)))
    }

    /// Returns whether `contains` or `matches` is next.
    fn has_text_relation(&self) -> bool {
        self.peek().is_some_and(|word| is_relation(word.text) && !is_operator(word.text))
    }

    /// Parses servers, and a condition on what is printed for each.
    fn claim_about_each(&mut self, part: PrintedPart, subject: &Word<'r>, sense: &mut ClaimSense) -> Option<Claim> {
        let (servers, word) = self.servers_after(subject)?;
        self.printed_claim(part, servers, &word, sense)
    }

    /// Parses the condition on a printed part, after the word `before`. Refuses one that could never hold, because its
    /// negation would check nothing.
    fn printed_claim(
        &mut self,
        part: PrintedPart,
        servers: Vec<Target>,
        before: &Word<'r>,
        sense: &mut ClaimSense,
    ) -> Option<Claim> {
        if let (Some(relation), Some(text)) = (self.peek(), self.peek_second()) {
            let is_equality = ["==", "!="].contains(&relation.text);
            if is_operator(relation.text) && !is_equality {
                let expected = "expected `==`, `!=`, `contains` or `matches`";
                return self.refuse(&relation, "compares only numbers", expected);
            }
            if is_equality && part == PrintedPart::Role && !ROLES.contains(&text.text.trim_matches('"')) {
                return self.refuse(&text, "is not a role", format!("expected one of {}", ROLES.join(", ")));
            }
            if is_equality && part != PrintedPart::Role && !text.text.starts_with('"') {
                let missing = if part == PrintedPart::Store { "name a key before the operator, or " } else { "" };
                let problem = format!("would be compared with the whole {}", part.word());
                return self.refuse(&text, &problem, format!("{missing}put that text in double quotes"));
            }
        }
        Some(Claim::Printed(part, servers, self.condition_on_state(before, sense)?))
    }

    /// Parses a condition on the state of servers. A library without regular expressions can run such a check.
    fn condition_on_state(&mut self, before: &Word<'_>, sense: &mut ClaimSense) -> Option<TextCondition> {
        if let Some(word) = self.peek().filter(|word| word.text == "matches" && !cfg!(feature = "regex")) {
            return self.refuse(&word, "needs the feature `programs` of this library", "enable it, or use `contains`");
        }
        self.text_condition(before, sense)
    }

    /// Negates the claim if its operator is `!=`. Reports a second negation.
    fn negate_if_unequal(&mut self, operator: &Word<'_>, sense: &mut ClaimSense) -> Option<()> {
        if operator.text != "!=" {
            return Some(());
        }
        if *sense == ClaimSense::HoldsNot {
            return self.refuse(operator, "cannot be combined with `not`", "remove `not`, and write `==`");
        }
        *sense = ClaimSense::HoldsNot;
        Some(())
    }

    /// Parses the key or value after the word `before`. Returns its word and its text.
    fn datum_after(&mut self, before: &Word<'_>, missing: &str) -> Option<(Word<'r>, String)> {
        let syntax = if self.reads_quotes { Syntax::Datum } else { Syntax::Word };
        let word = self.argument_after(before, syntax, missing)?;
        self.warn_of_unreplaced_names(&word);
        let text = self.quoted_datum(&word).unwrap_or_else(|| word.text.to_owned());
        Some((word, text))
    }

    /// Parses `exec NODES "COMMAND" == TEXT`, or the same with `contains TEXT` or `matches REGEX`.
    fn exec_claim(&mut self, subject: &Word<'r>, sense: &mut ClaimSense) -> Option<Claim> {
        let node = self.word_after(subject, "NODES \"COMMAND\" == TEXT")?;
        let nodes = self.listed_targets(None, &node);
        let command = self.argument_after(&node, Syntax::Text, "\"COMMAND\"")?;
        let (words, text) = self.command_line("COMMAND", &command)?;
        let wanted = self.text_condition(&command, sense)?;
        Some(Claim::Exec { nodes: nodes?, command: (text, words), wanted })
    }

    /// Parses `== TEXT`, `contains TEXT`, `matches REGEX` or `< N` after the word `before`.
    fn text_condition(&mut self, before: &Word<'_>, sense: &mut ClaimSense) -> Option<TextCondition> {
        if self.peek().is_some_and(|word| is_operator(word.text) && !["==", "!="].contains(&word.text)) {
            return self.number_condition(before).map(TextCondition::Number);
        }
        let relation = self.word_after(before, "== TEXT")?;
        if !["==", "!=", "contains", "matches"].contains(&relation.text) {
            return self.refuse_in_place_of("==`, `contains` or `matches", &relation);
        }
        self.negate_if_unequal(&relation, sense)?;
        let is_quoted = self.peek().is_some_and(|word| word.text.starts_with('"'));
        let syntax = if is_quoted { Syntax::Text } else { Syntax::Word };
        let word = self.argument_after(&relation, syntax, "TEXT")?;
        let wanted = if is_quoted { self.text("TEXT", &word)?.0 } else { word.text.to_owned() };
        // In a regular expression, `$` is an anchor, and `\$` is meant as it is.
        if !is_quoted && (relation.text != "matches" || word.text.starts_with('$')) {
            self.warn_of_unreplaced_names(&word);
        }
        let condition = |text: &str| match relation.text {
            "==" | "!=" => Ok(TextCondition::Equal(text.to_owned())),
            "contains" => Ok(TextCondition::Containing(text.to_owned())),
            _ => OutputPattern::new(text).map(TextCondition::Matching),
        };
        let literal = match condition(&wanted) {
            Ok(literal) => literal,
            Err(reason) => return self.refuse(&word, "is not a valid regular expression", &reason),
        };
        // With its quotes taken literally, `not ... contains 'error'` would pass on an output that has `error`.
        let bare = without_punctuation(&wanted);
        let has_other_quotes = !is_quoted && (bare.is_empty() || !wanted.starts_with(bare));
        if *sense == ClaimSense::HoldsNot
            && has_other_quotes
            && let Ok(bare) = condition(bare)
        {
            return Some(TextCondition::Ambiguous { word: wanted, literal: literal.into(), bare: bare.into() });
        }
        Some(literal)
    }

    /// Parses `leader count == N` or `leader == S`.
    fn leader_claim(&mut self, subject: &Word<'r>) -> Option<Claim> {
        let is_counted = self.peek().is_some_and(|word| word.text.split("==").next() == Some("count"));
        if !is_counted {
            let equals = self.equals_after(subject, "SERVER")?;
            let word = self.word_after(&equals, "SERVER")?;
            return match self.target(Some(NodeKind::Server), &word)? {
                // The result would follow from the role, or from a random choice.
                Target::Role(_) => {
                    self.refuse(&word, "cannot be compared with the leader", "expected a server, or a name from `let`")
                }
                server if equals.text == "==" => Some(Claim::Leader(server)),
                server => Some(Claim::OtherLeader(server)),
            };
        }
        let count = self.word_after(subject, "count")?;
        if self.reports_missing_spaces(&count) {
            return None;
        }
        self.number_condition(&count).map(Claim::LeaderCount)
    }

    /// Parses `term SERVERS == N`.
    fn term_claim(&mut self, subject: &Word<'r>, sense: &mut ClaimSense) -> Option<Claim> {
        let (servers, word) = self.servers_after(subject)?;
        if self.has_text_relation() {
            return self.printed_claim(PrintedPart::Term, servers, &word, sense);
        }
        let wanted = self.number_condition(&word)?;
        let is_leader = servers == [Target::Role(Role::Leader)];
        Some(if is_leader { Claim::LeaderTerm(wanted) } else { Claim::Term(servers, wanted) })
    }

    /// Parses `equal`, and the servers after it, if there are any.
    fn equal_servers(&mut self, subject: &Word<'r>) -> Option<Vec<Target>> {
        self.keyword_after(subject, "equal")?;
        // The next word may belong to another parameter of the command instead of being a list of servers.
        let begins_next_argument = |word: &Word<'_>| {
            let is_keyword = self.not_given().any(|parameter| parameter.is_named_by(word.text));
            word.text.starts_with('"') || is_keyword
        };
        if self.peek().is_none_or(|word| begins_next_argument(&word)) {
            return Some(Vec::new());
        }
        let servers = self.next_word()?;
        self.listed_targets(Some(NodeKind::Server), &servers)
    }

    /// Parses `chain SERVERS length == N`, `chain S prefix-of S` or `chain SERVERS contains TEXT`.
    fn chain_claim(&mut self, subject: &Word<'r>, sense: &mut ClaimSense) -> Option<Claim> {
        let (servers, first) = self.servers_after(subject)?;
        if self.peek().is_some_and(|word| is_relation(word.text)) {
            return self.printed_claim(PrintedPart::Chain, servers, &first, sense);
        }
        let relation = self.word_after(&first, "length|prefix-of")?;
        match relation.text {
            "length" if self.has_text_relation() => {
                return self.printed_claim(PrintedPart::ChainLength, servers, &relation, sense);
            }
            "length" => return Some(Claim::ChainLength(servers, self.number_condition(&relation)?)),
            "prefix-of" => {}
            _ => return self.refuse_in_place_of("length` or `prefix-of", &relation),
        }
        let (others, second) = self.servers_after(&relation)?;
        match (&servers[..], &others[..]) {
            ([part], [whole]) if part == whole => {
                let expected = "a chain is always a prefix of itself; expected a different server";
                self.refuse_as(&second, "`prefix-of` requires two different servers", expected)
            }
            ([part], [whole]) if part.is_single() && whole.is_single() => {
                Some(Claim::Prefix([part.clone(), whole.clone()]))
            }
            _ => self.refuse(&relation, "compares two single servers", "expected one server on each side"),
        }
    }

    /// Parses the servers after the word `before`. Also returns their first word.
    fn servers_after(&mut self, before: &Word<'_>) -> Option<(Vec<Target>, Word<'r>)> {
        let word = self.word_after(before, "SERVER")?;
        let servers = self.listed_targets(Some(NodeKind::Server), &word)?;
        Some((servers, word))
    }

    /// Returns `==` or `!=` after the word `before`. If `==` is a part of one of its neighbours, that is reported.
    fn equals_after(&mut self, before: &Word<'r>, following: &str) -> Option<Word<'r>> {
        match self.next_word() {
            Some(word) if ["==", "!="].contains(&word.text) => Some(word),
            Some(word) if word.text.starts_with("==") => {
                self.reports_missing_spaces(&word);
                None
            }
            _ if self.reports_missing_spaces(before) => None,
            Some(word) => self.refuse_in_place_of(&format!("== {following}"), &word),
            None => {
                self.report_missing_after(before, &format!("== {following}"));
                None
            }
        }
    }

    /// Returns whether `==` is a part of the word instead of a word of its own. If it is, that is reported.
    pub(crate) fn reports_missing_spaces(&mut self, word: &Word<'_>) -> bool {
        let Some((one, other)) = word.text.split_once("==") else { return false };
        let written = format!("{one} == {other}");
        self.refuse::<()>(word, "needs spaces around `==`", format!("expected `{}`", written.trim()));
        true
    }
}
