//! Provides the `#[test]` attribute of `test-deadline`. A procedural macro needs a crate of its own.

use proc_macro::{Delimiter, Group, TokenStream};

/// Declares a test that fails at its deadline. The function must return `()`.
#[proc_macro_attribute]
pub fn test(_arguments: TokenStream, function: TokenStream) -> TokenStream {
    let mut signature: Vec<_> = function.into_iter().collect();
    let mut closure = parse("||");
    closure.extend(signature.pop());
    let mut call = parse("::test_deadline::run");
    call.extend(enclose(Delimiter::Parenthesis, closure));

    let mut test = parse("#[::core::prelude::v1::test]");
    test.extend(signature);
    test.extend(enclose(Delimiter::Brace, call));
    test
}

fn enclose(delimiter: Delimiter, code: TokenStream) -> TokenStream {
    proc_macro::TokenTree::from(Group::new(delimiter, code)).into()
}

fn parse(code: &str) -> TokenStream {
    code.parse().expect("the generated code is valid")
}
