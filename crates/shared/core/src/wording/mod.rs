//! The texts that have two forms: a frozen one for files that users keep, and a message for people.
//!
//! Warnings, and the failures of commands after `!`, appear in the transcripts of runs that pass, and therefore in the
//! golden files of users. So each entry of the tables here has two texts:
//!
//! - `frozen` goes into transcripts, the `text` of a trace and the trace hash. **It never changes.**
//! - `message` goes to standard error and into reports. It may be reworded at any time. It defaults to `frozen`.
//!
//! Nodes are fields of their own type, so that they get their service names when an entry is rendered. In the commands
//! that frozen texts suggest, they have their `id`.
//!
//! To add a warning or a failure, add an entry with its `frozen` text. If people should read a different text, add a
//! `message`. To react to a failure, match on its kind in `trace/failure.rs`, and never on its message.

/// Defines an enum from a table of variants, each with the arguments of `format!` for its two texts. `Display` writes
/// the message.
macro_rules! two_texts {
    (@write $entry:expr, $formatter:expr) => { $formatter.write_str(&$entry.frozen()) };
    (@write $entry:expr, $formatter:expr, $($message:tt)+) => { write!($formatter, $($message)+) };
    ($(#[$doc:meta])* $name:ident {
        $($variant:ident $(($($field:ident: $type:ty),*))? => frozen($($frozen:tt)*) $(message($($message:tt)*))?,)*
    }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the message describes the variant")]
        pub enum $name {
            $($variant $(($($type),*))?,)*
        }

        #[allow(unused_variables, clippy::match_same_arms, clippy::useless_format, reason = "each entry stands alone")]
        impl $name {
            /// Returns the text for transcripts, which never changes.
            #[must_use]
            pub fn frozen(&self) -> String {
                match self {
                    $(Self::$variant $(($($field),*))? => format!($($frozen)*),)*
                }
            }
        }

        #[allow(unused_variables, clippy::match_same_arms, reason = "each entry stands alone")]
        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                match self {
                    $(Self::$variant $(($($field),*))? => two_texts!(@write self, formatter $(, $($message)*)?),)*
                }
            }
        }
    };
}

mod failures;
mod warnings;

pub use failures::{CommandFailure, Disagreement, identifier_of, log_in_words};
pub use warnings::{DiskExitCause, NoEffect, RunWarning, UnchangedLink, UnreportedWrite};
