//! Converts the arguments of a step, which are one string, a list or a mapping.

use splitbrain_core::base::NodeName;
use splitbrain_core::base::identity::parse_number;

use crate::command::CommandInfo;
use crate::parameter::{ArgumentPosition, Parameter, Syntax};
use crate::reference::Role;
use crate::usage::key_in_yaml;
use crate::yaml::document::{Content, Entry, Node, Text};
use crate::yaml::steps::{NULL_LABEL, StepWriter, data};

impl<A> StepWriter<'_, A> {
    /// Appends the arguments of a command that are given as one string: the `text` of `node`.
    pub(super) fn in_one_string(&mut self, command: &CommandInfo, text: &Text, node: &Node) {
        let parameters = command.parameters.as_slice();
        // A single text or value is one argument, spaces included. Further parameters have keywords, and are only
        // written by name in YAML.
        if let [first, others @ ..] = parameters
            && matches!(first.syntax, Syntax::Text | Syntax::Datum)
            && others.iter().all(|other| other.place != ArgumentPosition::InOrder)
        {
            return self.argument(command, first.syntax, node);
        }
        // A part in quotes may contain several spaces, which `words` would not keep.
        let reads_quotes = |parameter: &Parameter| match parameter.syntax {
            Syntax::Datum => !data::would_lose_text(&text.text),
            other => matches!(other, Syntax::Text | Syntax::Phrase),
        };
        if text.text.contains('"') && parameters.iter().any(reads_quotes) {
            return self.verbatim(text);
        }
        let has_data = parameters.iter().any(|parameter| parameter.syntax == Syntax::Datum);
        let has_claim_with_data = command.takes_datum() && data::is_get_claim(&text.text);
        self.words(text, has_data || has_claim_with_data);
    }

    /// Appends the arguments of a command that are given as a list.
    pub(super) fn in_order(&mut self, command: &CommandInfo, nodes: &[Node]) {
        let parameters = &command.parameters;
        let has_claim = parameters.first().is_some_and(|first| first.syntax == Syntax::Claim);
        if has_claim && self.get_claim(command, nodes) {
            return;
        }
        let are_lists = nodes.iter().all(|node| matches!(node.content, Content::List(_)));
        if are_lists && nodes.len() > 1 && parameters.iter().any(|parameter| parameter.syntax == Syntax::Groups) {
            return self.groups(nodes);
        }
        // If the first parameter takes several nodes, all nodes at the beginning of the list are one argument:
        // `crash: [s1, s2]`.
        let targets = match parameters.first() {
            Some(Parameter { syntax: Syntax::Nodes, .. }) => {
                nodes.iter().take_while(|node| names_node(node) || self.is_server_name(command, node)).count()
            }
            _ => 0,
        };
        let mut nodes = nodes;
        let mut first_index = 0;
        if targets > 1 {
            self.joined(&nodes[..targets]);
            nodes = &nodes[targets..];
            first_index = 1;
        }
        // An element may be the keyword of a parameter. Then the next element is the argument of that parameter.
        let mut after_keyword = None;
        for (index, node) in (first_index..).zip(nodes) {
            let is_lasting = has_claim && matches!(&node.content, Content::Text(text) if data::is_lasting(&text.text));
            let parameter = match after_keyword.take() {
                _ if is_lasting => None,
                Some(parameter) => Some(parameter),
                None => positional_parameter(parameters, index, has_claim),
            };
            if parameter.is_none()
                && let Content::Text(text) = &node.content
            {
                after_keyword = parameters.iter().find(|parameter| parameter.keyword() == Some(&text.text));
            }
            self.element(command, parameter.map_or(Syntax::Phrase, |parameter| parameter.syntax), node);
        }
    }

    /// Appends the arguments of a command that are given by name, in the order of the parameters.
    pub(super) fn by_name(&mut self, command: &CommandInfo, entries: &[Entry]) {
        let keys: Vec<_> = command.parameters.iter().map(key_in_yaml).collect();
        let link_keys = self.links_by_name(command, entries);
        for (parameter, name) in command.parameters.iter().zip(&keys) {
            let Some(Entry { key, value }) = entries.iter().find(|entry| entry.key.text == *name) else { continue };
            if let Some(keyword) = parameter.keyword() {
                self.line.push(keyword, key.place);
            }
            match (parameter.key(), &value.content) {
                (Some(name), Content::Text(text)) if parameter.syntax == Syntax::Text => {
                    self.in_quotes(text, &format!("{name}="));
                }
                (Some(name), Content::Text(_) | Content::List(_)) if parameter.syntax != Syntax::Text => {
                    self.line.push(&format!("{name}="), key.place);
                    self.glued(value.as_list());
                }
                _ => self.argument(command, parameter.syntax, value),
            }
        }
        let known: Vec<_> = keys.iter().map(String::as_str).chain(link_keys.iter().copied()).collect();
        for Entry { key, .. } in entries.iter().filter(|entry| !known.contains(&entry.key.text.as_str())) {
            self.refuse_key(&format!("for `{}`", command.name), key, &known, &self.hint(command));
            // The unknown key stays in the line, so that its parser assumes as many nodes as there may be.
            self.word(key);
        }
    }

    /// Appends the argument for one parameter.
    pub(super) fn argument(&mut self, command: &CommandInfo, syntax: Syntax, node: &Node) {
        match (&node.content, syntax) {
            (_, Syntax::Command) => self.nested(node),
            (Content::Text(text), Syntax::Text) => self.in_quotes(text, ""),
            (Content::Text(text), Syntax::Datum) => self.datum(text),
            (Content::Text(text), Syntax::Claim) if text.text.contains('"') => self.verbatim(text),
            (Content::Text(text), Syntax::Name) => {
                self.word(text);
                self.line.mark(syntax.mark());
            }
            (Content::Text(text), _) => {
                self.words(text, syntax == Syntax::Claim && data::is_get_claim(&text.text));
                if !text.text.ends_with(syntax.mark()) {
                    self.line.mark(syntax.mark());
                }
            }
            (Content::List(nodes), Syntax::Nodes) => self.joined(nodes),
            (Content::List(nodes), Syntax::Groups) => self.groups(nodes),
            (Content::List(nodes), _) if !syntax.is_one_word() && syntax != Syntax::Text => {
                if syntax != Syntax::Claim || !self.get_claim(command, nodes) {
                    for node in nodes.iter() {
                        self.element(command, Syntax::Phrase, node);
                    }
                }
            }
            (Content::Refused, _) => self.line.is_refused = true,
            (Content::Null, _) => {
                let what = format!("`{}` expects a value, found null", command.name);
                self.refuse(node.place, what, NULL_LABEL, self.hint(command));
            }
            (other, _) => {
                let what = format!("`{}` expects a string here, found {}", command.name, other.called());
                self.refuse(node.place, what, "expected a string", self.hint(command));
            }
        }
    }

    /// Appends an element of a list of arguments. An element that is a list itself stands for words separated by
    /// commas, except for a key or value.
    pub(super) fn element(&mut self, command: &CommandInfo, syntax: Syntax, node: &Node) {
        match &node.content {
            Content::List(nodes) if syntax != Syntax::Datum => self.joined(nodes),
            _ => self.argument(command, syntax, node),
        }
    }

    /// Appends a nested command.
    pub(super) fn nested(&mut self, node: &Node) {
        match &node.content {
            Content::Text(text) if text.text.contains(' ') => self.verbatim(text),
            _ => match self.named(node) {
                Some((name, value)) => self.command(name, value),
                None => self.line.is_refused = true,
            },
        }
    }
}

/// Returns the parameter for the element `index` of a list of arguments, unless it needs a keyword or key.
fn positional_parameter(parameters: &[Parameter], index: usize, has_claim: bool) -> Option<&Parameter> {
    // A parameter that refines another one, as in `within 5s every 1s`, shares its element. So does `for` after a
    // claim, whose message is the third element.
    let shares_element = |parameter: &Parameter| {
        matches!(parameter.place, ArgumentPosition::Behind { needs: Some(_), .. })
            || has_claim && parameter.keyword() == Some(data::FOR)
    };
    let parameter = parameters.iter().filter(|parameter| !shares_element(parameter)).nth(index)?;
    match parameter.place {
        ArgumentPosition::InOrder | ArgumentPosition::AtEnd => Some(parameter),
        ArgumentPosition::Behind { .. } | ArgumentPosition::Key(_) => None,
    }
}

/// Returns whether a node of the document names a node or a role.
fn names_node(node: &Node) -> bool {
    let Content::Text(Text { text, .. }) = &node.content else { return false };
    // `s$i` is a node, but a bare `$name` may be any argument.
    text.strip_prefix(['s', 'n', 'c']).is_some_and(|rest| rest.starts_with('$'))
        || parse_number(text).is_some()
        || text.parse::<NodeName>().is_ok()
        || Role::of(text).is_some()
}
