//! Tests of `master show`, on a terminal and in a browser.

mod disk_calls;
mod logs;
mod show;
mod show_cause;
mod show_page;
