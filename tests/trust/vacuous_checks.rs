//! No check passes, or blames a program, without evidence.
