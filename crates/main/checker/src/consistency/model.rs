//! The sequential specification of keys: the state that an operation leaves, and the answers that are impossible in a
//! state.

use std::collections::BTreeSet;

use xxhash_rust::xxh3::xxh3_128;

use crate::consistency::operation::{HistoryAction, ModelName};
use crate::consistency::word::TextHash;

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
    /// An answer that no state allows.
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
            (ModelName::Counter, HistoryAction::Read(found)) => {
                found.as_ref().map_or(Self::FindNumber(0), |found| number(found, Self::FindNumber))
            }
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
            // [`ModelName::has`] is `false` for these, so no history with them is judged.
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

    /// Returns a number that differs for different states of one key, as far as their hashes do.
    pub fn fingerprint(&self) -> u128 {
        match self {
            Self::Value(Some(value)) => value.fingerprint(),
            Self::Value(None) => u128::MAX,
            Self::Unseen => u128::MAX - 1,
            Self::Number(number) => u128::from(number.cast_unsigned()),
            Self::Elements(elements) => elements.iter().fold(0, |all, element| all ^ scattered(element.fingerprint())),
        }
    }

    /// Returns the state that an operation leaves; `None` if its answer is impossible in this state.
    pub fn after(&self, effect: &Effect) -> Option<Self> {
        match (self, effect) {
            // A key without a value may also be read as an empty text.
            (Self::Value(value), Effect::Find(found)) => {
                (value == found || value.is_none() && *found == Some(TextHash::EMPTY)).then(|| self.clone())
            }
            (Self::Value(value), Effect::FindOther(from)) => (*value != Some(*from)).then(|| self.clone()),
            // Only a write leads from an unseen state to one that a read may find.
            (Self::Unseen, Effect::Append(_) | Effect::AddElement(_)) => Some(Self::Unseen),
            (Self::Value(_) | Self::Unseen, Effect::Write(written)) => Some(Self::Value(Some(*written))),
            (Self::Value(value), Effect::Replace(from, to)) => {
                (*value == Some(*from)).then_some(Self::Value(Some(*to)))
            }
            (Self::Value(value), Effect::Append(more)) => {
                Some(Self::Value(Some(value.unwrap_or(TextHash::EMPTY).then(*more))))
            }
            (Self::Elements(elements), Effect::AddElement(element)) => {
                let mut elements = elements.clone();
                elements.insert(*element);
                Some(Self::Elements(elements))
            }
            (Self::Elements(elements), Effect::FindAll(found)) => (elements == found).then(|| self.clone()),
            (Self::Number(number), Effect::AddNumber(more)) => Some(Self::Number(number.checked_add(*more)?)),
            (Self::Number(number), Effect::FindNumber(found)) => (number == found).then(|| self.clone()),
            _ => None,
        }
    }
}

/// Returns a hash of a number. Such hashes, joined by exclusive or, stand for a set of numbers.
pub(super) fn scattered(number: u128) -> u128 {
    xxh3_128(&number.to_le_bytes())
}

/// The states that a key may have before a read, if until then operations only add to it.
pub(super) enum Beginnings {
    /// One value, or none.
    Value(TextHash),
    /// The beginnings of a string, or the elements of a set, in ascending order. Each is half of a fingerprint: to take
    /// a state for possible that is not only costs time.
    Parts(Vec<u64>),
    /// The numbers up to this one.
    UpTo(i64),
}

impl Beginnings {
    /// Returns the beginnings of what was read.
    pub fn of(action: &HistoryAction<&str>, model: ModelName) -> Self {
        let mut parts: Vec<_> = match (model, action) {
            (ModelName::Register, HistoryAction::Read(found)) => {
                return Self::Value(TextHash::of(found.unwrap_or_default()));
            }
            (ModelName::Counter, HistoryAction::Read(found)) => {
                return Self::UpTo(found.and_then(|found| found.parse().ok()).unwrap_or(0));
            }
            (_, HistoryAction::Read(found)) => {
                let text = found.unwrap_or_default();
                let mut word = TextHash::EMPTY;
                let longer = text.char_indices().map(|(at, c)| {
                    word = word.then(TextHash::of(&text[at..at + c.len_utf8()]));
                    word
                });
                longer.chain([TextHash::EMPTY]).map(half).collect()
            }
            (_, HistoryAction::ReadAll(found)) => found.iter().map(|element| half(TextHash::of(element))).collect(),
            _ => Vec::new(),
        };
        parts.sort_unstable();
        Self::Parts(parts)
    }

    /// Returns whether the key may have this state before the read.
    pub fn contains(&self, state: &ModelState) -> bool {
        let has = |parts: &[u64], part: &TextHash| parts.binary_search(&half(*part)).is_ok();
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

fn half(text: TextHash) -> u64 {
    text.fingerprint() as u64
}
