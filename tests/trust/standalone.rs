//! A standalone server keeps acknowledged writes, whichever options change at a restart.
