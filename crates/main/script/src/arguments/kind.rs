//! Kinds of parameters, and macros that declare them and the commands that have them.
//!
//! To add a kind of parameter:
//! 1. Choose the file of its family in this directory.
//! 2. Declare it with `parameter_kinds!`, which implements `ParameterKind` from a syntax and a parser.
//! 3. Use it for a field in a command's `arguments!`.

use crate::arguments::reader::ArgumentReader;
use crate::parameter::{ArgumentPosition, Parameter, Syntax};
use crate::words::Word;

/// A kind of parameter: the type of its values, its text in usage lines, and its parser.
pub trait ParameterKind: 'static {
    /// The type of a field of this kind.
    type Value;

    /// The syntax of an argument of this kind.
    const SYNTAX: Syntax = Syntax::Word;

    /// Returns the text for the argument in usage lines. `name` is the name of the parameter, in capitals.
    #[must_use]
    fn usage(name: &str) -> String {
        name.to_owned()
    }

    /// Returns the words that can be chosen, each with the argument that follows it.
    #[must_use]
    fn choices() -> Vec<String> {
        Vec::new()
    }

    /// Returns the value of the field if the argument is absent. `None` if the argument is required.
    #[must_use]
    fn absent() -> Option<Self::Value> {
        None
    }

    /// Parses the argument that begins with `word`. Errors mention it as `name`.
    fn read<'r>(reader: &mut ArgumentReader<'r>, name: &str, word: &Word<'r>) -> ReadValue<Self::Value>;
}

/// The value of an argument, and its canonical text without quotes around it. `None` if the argument has an error,
/// which was reported.
pub type ReadValue<T> = Option<(T, String)>;

/// Returns a value with its canonical text, which is its `Display` form.
pub(super) fn with_text<T: ToString>(value: T) -> (T, String) {
    let text = value.to_string();
    (value, text)
}

/// An optional parameter.
impl<K: ParameterKind> ParameterKind for Option<K> {
    type Value = Option<K::Value>;
    const SYNTAX: Syntax = K::SYNTAX;

    fn usage(name: &str) -> String {
        K::usage(name)
    }

    fn choices() -> Vec<String> {
        K::choices()
    }

    fn absent() -> Option<Self::Value> {
        Some(None)
    }

    fn read<'r>(reader: &mut ArgumentReader<'r>, name: &str, word: &Word<'r>) -> ReadValue<Self::Value> {
        K::read(reader, name, word).map(|(value, text)| (Some(value), text))
    }
}

/// Declares kinds of parameters: `KIND: VALUE, SYNTAX => READ;`. A text for usage lines follows the syntax, if it is
/// not just the name. A kind with documentation is a new type. One without is a type that is defined elsewhere, and
/// usually the type of its own values.
macro_rules! parameter_kinds {
    ($($($(#[$about:meta])+)? $kind:ident: $value:ty, $syntax:ident $(, $usage:expr)? => $read:expr;)*) => {$(
        $(
            $(#[$about])+
            pub struct $kind;
        )?

        impl $crate::ParameterKind for $kind {
            type Value = $value;
            const SYNTAX: $crate::Syntax = $crate::Syntax::$syntax;

            $(fn usage(name: &str) -> String {
                let usage: fn(&str) -> String = $usage;
                usage(name)
            })?

            fn read<'r>(
                reader: &mut $crate::ArgumentReader<'r>,
                name: &str,
                word: &$crate::words::Word<'r>,
            ) -> $crate::ReadValue<$value> {
                let read: fn(&mut $crate::ArgumentReader<'r>, &str, &$crate::words::Word<'r>) -> _ = $read;
                read(reader, name, word)
            }
        }
    )*};
}
pub(super) use parameter_kinds;

/// Returns the parameter for the field `name` of a command, with its argument in the order of the fields.
#[must_use]
pub fn parameter<K: ParameterKind>(name: &'static str) -> Parameter {
    Parameter {
        name,
        place: ArgumentPosition::InOrder,
        is_optional: K::absent().is_some(),
        syntax: K::SYNTAX,
        usage: K::usage,
        choices: K::choices(),
    }
}

/// The struct of a command, whose fields are the arguments.
pub trait Arguments: Sized + 'static {
    /// Returns the parameters, one for each field.
    fn parameters() -> Vec<Parameter>;

    /// Parses the arguments. Returns `None` if one has an error, which was reported.
    fn read(reader: &mut ArgumentReader<'_>) -> Option<Self>;
}

/// Declares a command's struct. Each field is declared as the kind of its parameter, and has the value type of that
/// kind. `Option` makes the parameter optional. After `=>` follows the position of the argument, if it has a keyword or
/// key.
///
/// ```text
/// arguments! {
///     pub struct Delay {
///         messages: MessageSelector,
///         delay: Duration,
///         jitter: Option<Duration> => behind("jitter"),
///     }
/// }
/// ```
#[macro_export]
macro_rules! arguments {
    ($(#[$about:meta])* $visibility:vis struct $name:ident {
        $($field:ident: $kind:ty $(=> $place:ident($($with:expr),*))?),* $(,)?
    }) => {
        $(#[$about])*
        #[derive(Debug)]
        $visibility struct $name {
            $($field: <$kind as $crate::ParameterKind>::Value,)*
        }

        impl $crate::Arguments for $name {
            fn parameters() -> Vec<$crate::Parameter> {
                vec![$($crate::parameter::<$kind>(stringify!($field))$(.$place($($with),*))?),*]
            }

            fn read(reader: &mut $crate::ArgumentReader<'_>) -> Option<Self> {
                $(let mut $field = <$kind as $crate::ParameterKind>::absent();)*
                reader.read(&mut [$(&mut |reader, name, word| {
                    let (value, text) = <$kind as $crate::ParameterKind>::read(reader, name, word)?;
                    $field = Some(value);
                    Some(text)
                }),*]);
                Some(Self { $($field: $field?),* })
            }
        }
    };
}
