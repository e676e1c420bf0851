//! Describes a parameter of a command: its name, position and syntax, and its text in usage lines.
//!
//! Deliberately missing: the parsing of arguments, which is in `arguments`.

/// The most choices that a usage line lists after a key. For more, it has the name of the parameter.
const MAX_CHOICES_AFTER_KEY: usize = 3;

/// One parameter of a command.
#[derive(Clone, Debug)]
pub struct Parameter {
    /// The name of the parameter, which usage lines write in capitals.
    pub name: &'static str,
    /// The position of the argument after the command's name.
    pub place: ArgumentPosition,
    /// Whether the argument may be absent.
    pub is_optional: bool,
    /// The syntax of the argument.
    pub syntax: Syntax,
    /// Returns the text for the argument in usage lines. Its input is the name in capitals.
    pub usage: fn(&str) -> String,
    /// The words that can be chosen, each with the argument that follows it: `flip OFFSET`.
    pub choices: Vec<String>,
}

/// The position of an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArgumentPosition {
    /// The argument follows those of the parameters before it.
    InOrder,
    /// The argument follows a keyword. Both may be absent: `[jitter JITTER]`.
    Behind {
        /// The keyword before the argument.
        keyword: &'static str,
        /// The keyword of another argument, without which this one has no meaning: `[jitter JITTER [dist SHAPE]]`.
        needs: Option<&'static str>,
    },
    /// The argument follows this key and `=`, in any order with others that have a key: `servers=N`.
    Key(&'static str),
    /// The argument is at the end of the line, in quotes.
    AtEnd,
}

/// The syntax of an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    /// One word.
    Word,
    /// A key or value: one word without special characters, or at a console a Python literal.
    Datum,
    /// One word that names a node.
    Node,
    /// One word that names a node at the end of a link.
    LinkEnd,
    /// One word that names nodes, separated by commas.
    Nodes,
    /// The two ends of links, perhaps with an arrow between them.
    Links,
    /// Links, perhaps after the number and the type of messages on them.
    Messages,
    /// Words up to the end of the line, each with a meaning of its own.
    List,
    /// Several words that have a meaning only together.
    Phrase,
    /// Several words that have a meaning only together, and may contain keys and values.
    Claim,
    /// One of several words, which an argument may follow.
    Choice,
    /// Groups of nodes, separated by `|`.
    Groups,
    /// A new name, followed by `=`.
    Name,
    /// A condition, followed by `:`.
    Condition,
    /// A text in double quotes.
    Text,
    /// Another command, up to the line's end.
    Command,
}

impl Syntax {
    /// Returns whether an argument can name nodes, and has no keys, values or other data of the user.
    pub(super) fn names_nodes(self, argument: &str) -> bool {
        match self {
            Self::Node
            | Self::LinkEnd
            | Self::Nodes
            | Self::Links
            | Self::Messages
            | Self::Groups
            | Self::Condition => true,
            // These may be, or contain, a JSON request or a quoted text.
            Self::List | Self::Phrase | Self::Choice => !argument.contains('"'),
            Self::Word | Self::Datum | Self::Claim | Self::Name | Self::Text | Self::Command => false,
        }
    }

    /// Returns whether the argument is one word in which quotes are not special.
    #[must_use]
    pub fn is_one_word(self) -> bool {
        matches!(self, Self::Word | Self::Datum | Self::Node | Self::LinkEnd | Self::Nodes)
    }

    /// Returns whether the argument can be a single node.
    pub(super) fn may_be_one_node(self) -> bool {
        matches!(self, Self::Node | Self::LinkEnd | Self::Nodes | Self::Links)
    }

    /// Returns the mark between the argument and a nested command after it.
    pub(super) fn mark(self) -> &'static str {
        match self {
            Self::Name => " =",
            Self::Condition => ":",
            _ => "",
        }
    }
}

impl Parameter {
    /// Returns the parameter with its argument after this keyword.
    #[must_use]
    pub fn behind(self, keyword: &'static str) -> Self {
        Self { place: ArgumentPosition::Behind { keyword, needs: None }, ..self }
    }

    /// Returns the parameter with its argument after this keyword, which has no meaning without the keyword `needs`.
    #[must_use]
    pub fn behind_with(self, keyword: &'static str, needs: &'static str) -> Self {
        Self { place: ArgumentPosition::Behind { keyword, needs: Some(needs) }, ..self }
    }

    /// Returns the parameter with its argument after this key and `=`, and with another name: `servers=N`.
    #[must_use]
    pub fn key_and_name(self, key: &'static str, name: &'static str) -> Self {
        Self { place: ArgumentPosition::Key(key), name, ..self }
    }

    /// Returns the parameter with its argument at the end of the line.
    #[must_use]
    pub fn at_end(self) -> Self {
        Self { place: ArgumentPosition::AtEnd, ..self }
    }

    /// Returns the name in capitals, as usage lines write it if the kind has no text of its own.
    pub(super) fn in_capitals(&self) -> String {
        self.name.to_uppercase()
    }

    /// Returns the text for the argument in usage lines and errors, without a keyword or key.
    pub(super) fn shown(&self) -> String {
        let name = self.in_capitals();
        match (self.place, self.syntax) {
            (ArgumentPosition::Key(_), Syntax::Choice) if self.choices.len() > MAX_CHOICES_AFTER_KEY => name,
            _ => (self.usage)(&name) + self.syntax.mark(),
        }
    }

    /// Returns what stands before the argument: a keyword and a space, a key and `=`, or nothing.
    pub(super) fn before(&self) -> [&'static str; 2] {
        match self.place {
            ArgumentPosition::InOrder | ArgumentPosition::AtEnd => ["", ""],
            ArgumentPosition::Behind { keyword, .. } => [keyword, " "],
            ArgumentPosition::Key(key) => [key, "="],
        }
    }

    /// Returns the text for the parameter in usage lines: `[jitter JITTER]`.
    pub(super) fn in_usage(&self) -> String {
        let shown = self.before().concat() + &self.shown();
        // Brackets group alternatives as well as parentheses do.
        if self.is_optional { format!("[{}]", shown.trim_matches(['(', ')'])) } else { shown }
    }

    /// Returns the name of the parameter in an error about its absence. Choices are listed without their arguments,
    /// which the usage line below the error has.
    pub(super) fn called(&self) -> String {
        match (self.place, self.syntax) {
            (ArgumentPosition::Key(_), _) => self.before().concat() + &self.shown(),
            (_, Syntax::Choice) => {
                self.choices.iter().filter_map(|choice| choice.split(' ').next()).collect::<Vec<_>>().join("|")
            }
            _ => self.shown(),
        }
    }

    /// Returns the keyword before the argument, if it has one.
    #[must_use]
    pub fn keyword(&self) -> Option<&'static str> {
        if let ArgumentPosition::Behind { keyword, .. } = self.place { Some(keyword) } else { None }
    }

    /// Returns whether a word begins the argument: it is the keyword, or has the keyword or the key before `=`.
    pub(super) fn is_named_by(&self, word: &str) -> bool {
        match word.split_once('=') {
            Some((name, _)) => self.keyword().or(self.key()) == Some(name),
            None => self.keyword() == Some(word),
        }
    }

    /// Returns the key before the `=` of the argument, if it has one.
    #[must_use]
    pub fn key(&self) -> Option<&'static str> {
        if let ArgumentPosition::Key(key) = self.place { Some(key) } else { None }
    }
}
