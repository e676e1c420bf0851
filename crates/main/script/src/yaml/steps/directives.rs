//! Converts `param`, `repeat` and `include` to lines.

use crate::command::Phase;
use crate::directives::{INCLUDE, PARAM, REPEAT, REPEAT_KEYS, directive_in_yaml};
use crate::reference::SourceSpan;
use crate::source_line::MappedLine;
use crate::usage::flow_scalar;
use crate::yaml::document::{Content, Entry, Node, Text};
use crate::yaml::steps::StepWriter;

impl<A> StepWriter<'_, A> {
    pub(super) fn directive(&mut self, name: &Text, value: &Node) {
        match (name.text.as_str(), &value.content) {
            (PARAM, Content::Map { entries, .. }) => {
                for entry in entries {
                    self.parameter(entry);
                }
            }
            (REPEAT, Content::Map { entries, .. }) => self.repeat(name, entries),
            (INCLUDE, Content::Text(path)) => self.add_line(INCLUDE, name.place, |writer| writer.in_quotes(path, "")),
            _ => self.add_line(&name.text, name.place, |writer| writer.refuse_arguments(&name.text, name.place)),
        }
    }

    fn parameter(&mut self, Entry { key, value }: &Entry) {
        self.add_line(PARAM, key.place, |writer| {
            writer.word(key);
            for (index, node) in value.as_list().iter().enumerate() {
                writer.line.mark(if index == 0 { " =" } else { " |" });
                match &node.content {
                    Content::Text(text) => writer.in_quotes(text, ""),
                    _ => writer.refuse_arguments(PARAM, node.place),
                }
            }
        });
    }

    fn repeat(&mut self, name: &Text, entries: &[Entry]) {
        let [times, counter, body] = REPEAT_KEYS.map(|key| entries.iter().find(|entry| entry.key.text == key));
        self.add_line(REPEAT, name.place, |writer| {
            for Entry { key, .. } in entries.iter().filter(|entry| !REPEAT_KEYS.contains(&entry.key.text.as_str())) {
                writer.refuse_key("for `repeat`", key, &REPEAT_KEYS, directive_in_yaml(REPEAT).unwrap_or_default());
            }
            if !writer.line.is_refused && (times.is_none() || body.is_none()) {
                writer.refuse_arguments(REPEAT, name.place);
            }
            if let Some(times) = times {
                writer.joined(times.value.as_list());
            }
            if let Some(counter) = counter {
                writer.word(&counter.key);
                writer.joined(counter.value.as_list());
            }
        });
        if let Some(Entry { key, value }) = body {
            self.list(key, value);
        }
        self.add_line(Phase::BLOCK_END, name.place, |_| {});
    }

    pub(super) fn add_line(&mut self, name: &str, place: SourceSpan, arguments: impl FnOnce(&mut Self)) {
        self.line = MappedLine::default();
        self.line.push(name, place);
        arguments(self);
        self.steps.push(std::mem::take(&mut self.line));
    }

    fn refuse_arguments(&mut self, name: &str, place: SourceSpan) {
        self.refuse(place, format!("invalid arguments of `{name}`"), "", directive_in_yaml(name).unwrap_or_default());
    }
}

/// Writes a key and its value in one line.
pub(super) fn flow_pair(key: &Text, value: &Node) -> String {
    format!("{}: {}", flow_scalar(&key.text), flow_node(value))
}

fn flow_node(node: &Node) -> String {
    match &node.content {
        Content::Text(text) => flow_scalar(&text.text),
        Content::List(nodes) => format!("[{}]", nodes.iter().map(flow_node).collect::<Vec<_>>().join(", ")),
        Content::Map { entries, .. } => {
            let pairs: Vec<_> = entries.iter().map(|entry| flow_pair(&entry.key, &entry.value)).collect();
            format!("{{{}}}", pairs.join(", "))
        }
        Content::Null | Content::Refused => "null".to_owned(),
    }
}
