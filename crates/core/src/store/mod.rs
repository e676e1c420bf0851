//! Values, and the operations that a key-value store knows.

mod digest;
#[doc(hidden)]
pub mod literal;
#[doc(hidden)]
pub mod operation;
#[doc(hidden)]
pub mod value;
mod written_values;

#[doc(hidden)]
pub use digest::StoreDigest;
#[doc(hidden)]
pub use literal::Literal;
pub use literal::{LiteralError, LocatedLiteralError};
pub use operation::Operation;
pub use value::{Canonical, Value};
#[doc(hidden)]
pub use written_values::WrittenValues;
