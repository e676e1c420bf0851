//! A program under test cannot harm the host, and failures of the host are named as such.
