//! Tests of `master show`, on a terminal and in a browser.

mod show;
mod show_page;
