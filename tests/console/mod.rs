//! Tests of `master` on a terminal: the prompt, messages and progress.

mod prompt;
mod terminal;
