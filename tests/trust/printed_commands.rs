//! A command that `master` prints does what it promises when it is pasted into a shell.
