//! Transcripts of supervised programs that a release wrote still match.
//!
//! `tests/released/supervised` holds scripts with the golden files that the release in their path wrote. Never accept
//! them again: users have such files too.

use std::fs;
use std::path::Path;

use test_needs::needs;

use crate::support::compiler::compiled;
use crate::support::files::files_below;
use crate::support::project::Project;

#[needs(cc, ptrace)]
#[test]
fn released_transcripts_still_match() {
    let (folder, source) = (Project::new(), Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/supervised"));
    for path in files_below(&source) {
        folder.write(path.to_str().unwrap(), fs::read(source.join(&path)).unwrap());
    }
    folder.install("probe", &compiled("cc -pthread tests/released/supervised/probe.c"));
    let scripts = files_below(&source.join("scripts")).len();
    assert_eq!(files_below(&source.join("snapshots")).len(), scripts, "each script needs its transcript");
    let output = folder.test(&[]);
    assert!(output.code == 0 && output.out.contains(&format!("{scripts} passed")), "{}", output.golden());
}
