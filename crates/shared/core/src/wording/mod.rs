//! The findings that several crates report, as types, each with its one message.
//!
//! An entry has the name of its [`Code`](crate::finding::Code). The fields in brackets are its operands, which golden
//! files and IDs contain. Nodes are fields of their own type, so that they get their service names when an entry is
//! rendered.

use crate::base::NodeName;

/// Defines an enum from a table of variants, each with the arguments of `format!` for its message.
macro_rules! messages {
    ($(#[$doc:meta])* $name:ident {
        $($variant:ident $(($($field:ident: $type:ty),*))? => ($($message:tt)*),)*
    }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the message describes the variant")]
        pub enum $name {
            $($variant $(($($type),*))?,)*
        }

        #[allow(unused_variables, reason = "a field may be only an operand")]
        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                match self {
                    $(Self::$variant $(($($field),*))? => write!(formatter, $($message)*),)*
                }
            }
        }
    };
}

/// Does what `messages!` does, for variants that are findings.
macro_rules! findings {
    ($(#[$doc:meta])* $name:ident {
        $($variant:ident $(($($field:ident: $type:ty),*))? => [$($operand:expr),*] ($($message:tt)*),)*
    }) => {
        messages! { $(#[$doc])* $name { $($variant $(($($field: $type),*))? => ($($message)*),)* } }

        #[allow(unused_variables, reason = "a field may be only in the message")]
        impl $name {
            /// Returns the finding, without a line.
            #[must_use]
            pub fn finding(&self) -> $crate::finding::Finding {
                match self {
                    $(Self::$variant $(($($field),*))? => {
                        $crate::finding::Finding::new($crate::finding::Code::$variant, self.to_string())
                            $(.about($operand))*
                    })*
                }
            }
        }
    };
}

mod failures;
mod warnings;

pub use failures::{CommandFailure, Disagreement, LOG_PREFIX, log_in_words};
pub use warnings::{DiskExitCause, NoEffect, RunWarning, UnchangedLink, UnreportedWrite};

fn separated(nodes: &[NodeName], separator: &str) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(separator)
}
