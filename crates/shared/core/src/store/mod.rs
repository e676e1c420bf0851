//! Values, and the operations that a key-value store knows.

mod digest;
pub mod literal;
pub mod operation;
pub mod value;
mod written_values;

pub use digest::StoreDigest;
pub use literal::Literal;
pub use literal::{LiteralError, LocatedLiteralError};
pub use operation::Operation;
pub use value::{Canonical, Value};
pub use written_values::WrittenValues;
