//! The sequential specification of keys: the state that an operation leaves, and the responses that are impossible in a
//! state.

use std::collections::BTreeSet;

use xxhash_rust::xxh3::xxh3_128;

use crate::consistency::operation::{HistoryAction, ModelName};
use crate::consistency::text_hash::TextHash;

/// An action under a model, in a form that can be compared quickly.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    Find(Option<TextHash>),
    FindAll(BTreeSet<TextHash>),
    FindNumber(i64),
    FindOther(TextHash),
    Write(TextHash),
    Replace(TextHash, TextHash),
    Append(TextHash),
    AddElement(TextHash),
    AddNumber(i64),
    /// A response that no state allows.
    Impossible,
}

/// The state of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ModelState {
    /// The value of a register or text, if there is one.
    Value(Option<TextHash>),
    Elements(BTreeSet<TextHash>),
    Number(i64),
    /// Any state that no read can find any more. The search treats all of them as one.
    Unseen,
}

impl Effect {
    /// Returns the effect of an action under a model.
    pub fn of(action: &HistoryAction<impl AsRef<str>>, model: ModelName) -> Self {
        let number = |text: &&str, effect: fn(i64) -> Self| text.parse().map_or(Self::Impossible, effect);
        match (model, &action.map(AsRef::as_ref)) {
            (ModelName::Register | ModelName::Text, HistoryAction::Read(found)) => {
                Self::Find(found.as_ref().map(|found| TextHash::of(found)))
            }
            (ModelName::Counter, HistoryAction::Read(None)) => Self::FindNumber(0),
            (ModelName::Counter, HistoryAction::Read(Some(found))) => number(found, Self::FindNumber),
            (ModelName::Set, HistoryAction::ReadAll(found)) => {
                let elements: BTreeSet<_> = found.iter().map(|element| TextHash::of(element)).collect();
                // A set has no element twice.
                if elements.len() == found.len() { Self::FindAll(elements) } else { Self::Impossible }
            }
            (ModelName::Set, HistoryAction::Read(None)) => Self::FindAll(BTreeSet::new()),
            (ModelName::Register | ModelName::Text, HistoryAction::Differs(from)) => {
                Self::FindOther(TextHash::of(from))
            }
            (ModelName::Register | ModelName::Text, HistoryAction::Write(written)) => {
                Self::Write(TextHash::of(written))
            }
            (ModelName::Register | ModelName::Text, HistoryAction::Replace(from, to)) => {
                Self::Replace(TextHash::of(from), TextHash::of(to))
            }
            (ModelName::Register | ModelName::Text, HistoryAction::Append(more)) => Self::Append(TextHash::of(more)),
            (ModelName::Set, HistoryAction::Add(element)) => Self::AddElement(TextHash::of(element)),
            (ModelName::Counter, HistoryAction::Add(more)) => number(more, Self::AddNumber),
            // [`ModelName::has`] is `false` for these, so no history with them is checked.
            _ => Self::Impossible,
        }
    }

    /// Returns whether the effect changes no state.
    pub fn is_read(&self) -> bool {
        match self {
            Self::Find(_) | Self::FindAll(_) | Self::FindNumber(_) | Self::FindOther(_) | Self::Impossible => true,
            Self::Write(_) | Self::Replace(..) | Self::Append(_) | Self::AddElement(_) | Self::AddNumber(_) => false,
        }
    }
}

impl ModelState {
    /// Returns the state of a key before the first operation.
    pub fn first(model: ModelName) -> Self {
        match model {
            ModelName::Register | ModelName::Text => Self::Value(None),
            ModelName::Set => Self::Elements(BTreeSet::new()),
            ModelName::Counter => Self::Number(0),
        }
    }

    /// Returns about how many bytes the state takes.
    pub fn bytes(&self) -> usize {
        let elements = if let Self::Elements(elements) = self { elements.len() } else { 0 };
        size_of::<Self>() + elements * 2 * size_of::<TextHash>()
    }

    /// Returns a hash that tells the states of one key apart.
    pub fn fingerprint(&self) -> u128 {
        match self {
            Self::Value(Some(value)) => value.fingerprint(),
            Self::Value(None) => u128::MAX,
            Self::Unseen => u128::MAX - 1,
            Self::Number(number) => u128::from(number.cast_unsigned()),
            Self::Elements(elements) => {
                elements.iter().fold(0, |all, element| all ^ zobrist_hash(element.fingerprint()))
            }
        }
    }

    /// Returns the state that an operation leaves; `None` if its response is impossible in this state.
    pub fn after(&self, effect: &Effect) -> Option<Self> {
        match (self, effect) {
            (Self::Value(value), Effect::Find(found)) if value == found => Some(self.clone()),
            // A key without a value may also be read as an empty string.
            (Self::Value(None), Effect::Find(Some(TextHash::EMPTY))) => Some(self.clone()),
            (Self::Value(value), Effect::FindOther(from)) if *value != Some(*from) => Some(self.clone()),
            // Only a write leads from an unseen state to one that a read may find.
            (Self::Unseen, Effect::Append(_) | Effect::AddElement(_)) => Some(Self::Unseen),
            (Self::Value(_) | Self::Unseen, Effect::Write(written)) => Some(Self::Value(Some(*written))),
            (Self::Value(Some(value)), Effect::Replace(from, to)) if value == from => Some(Self::Value(Some(*to))),
            (Self::Value(value), Effect::Append(suffix)) => {
                let prefix = value.unwrap_or(TextHash::EMPTY);
                Some(Self::Value(Some(prefix.concat(*suffix))))
            }
            (Self::Elements(elements), Effect::AddElement(element)) => {
                let mut elements = elements.clone();
                elements.insert(*element);
                Some(Self::Elements(elements))
            }
            (Self::Elements(elements), Effect::FindAll(found)) if elements == found => Some(self.clone()),
            (Self::Number(number), Effect::AddNumber(delta)) => number.checked_add(*delta).map(Self::Number),
            (Self::Number(number), Effect::FindNumber(found)) if number == found => Some(self.clone()),
            _ => None,
        }
    }
}

/// Returns a hash of a number. The XOR of such hashes identifies a set of numbers (Zobrist hashing).
pub(super) fn zobrist_hash(number: u128) -> u128 {
    xxh3_128(&number.to_le_bytes())
}

/// The states that a key may have before a read, if until then operations only add to it.
pub(super) enum Precursors {
    /// One value, or none.
    Value(TextHash),
    /// The sorted hashes of the prefixes of a string, or of the elements of a set. 64 bits suffice, because a collision
    /// only makes the search prune less.
    Parts(Vec<u64>),
    /// The numbers up to this one.
    UpTo(i64),
}

impl Precursors {
    /// Returns the states from which appends and additions can lead to the result of this read.
    pub fn of(action: &HistoryAction<&str>, model: ModelName) -> Self {
        let mut parts: Vec<_> = match (model, action) {
            (ModelName::Register, HistoryAction::Read(found)) => {
                return Self::Value(TextHash::of(found.unwrap_or_default()));
            }
            (ModelName::Counter, HistoryAction::Read(found)) => {
                return Self::UpTo(found.and_then(|found| found.parse().ok()).unwrap_or(0));
            }
            (_, HistoryAction::Read(found)) => prefix_hashes(found.unwrap_or_default()),
            (_, HistoryAction::ReadAll(found)) => {
                found.iter().map(|element| short_hash(TextHash::of(element))).collect()
            }
            _ => Vec::new(),
        };
        parts.sort_unstable();
        Self::Parts(parts)
    }

    /// Returns whether the key may have this state before the read.
    pub fn contains(&self, state: &ModelState) -> bool {
        let has = |parts: &[u64], part: &TextHash| parts.binary_search(&short_hash(*part)).is_ok();
        match (self, state) {
            (_, ModelState::Value(None)) => true,
            (Self::Value(found), ModelState::Value(Some(value))) => found == value,
            (Self::Parts(parts), ModelState::Value(Some(value))) => has(parts, value),
            (Self::Parts(parts), ModelState::Elements(elements)) => elements.iter().all(|element| has(parts, element)),
            (Self::UpTo(found), ModelState::Number(number)) => number <= found,
            _ => false,
        }
    }
}

/// Returns the hash of each prefix of a string, including the empty one.
fn prefix_hashes(text: &str) -> Vec<u64> {
    let mut prefix = TextHash::EMPTY;
    let mut hashes = Vec::with_capacity(text.chars().count() + 1);
    hashes.push(short_hash(prefix));
    for (offset, character) in text.char_indices() {
        let end = offset + character.len_utf8();
        prefix = prefix.concat(TextHash::of(&text[offset..end]));
        hashes.push(short_hash(prefix));
    }
    hashes
}

fn short_hash(text: TextHash) -> u64 {
    text.fingerprint() as u64
}
