//! The `#[test]` attribute of `ordeal-testing`. Rust requires a separate crate for it.

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

/// Registers a function as a test. `#[ignore = "…"]` may follow.
#[proc_macro_attribute]
pub fn test(_arguments: TokenStream, function: TokenStream) -> TokenStream {
    let mut call: TokenStream = "::ordeal_testing::register!".parse().expect("valid tokens");
    call.extend([TokenTree::Group(Group::new(Delimiter::Brace, function))]);
    call
}
