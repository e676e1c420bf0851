//! Ordinary input files are read correctly, or refused with the reason.
