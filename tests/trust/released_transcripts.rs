//! Transcripts of supervised programs that a release wrote still match.
//!
//! `tests/released/supervised` holds scripts with the golden files that the release in their path wrote. Never accept
//! them again: users have such files too.

use std::fs;
use std::path::Path;

use test_needs::needs;
use test_series::one_of;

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
    let scripts = files_below(&source.join("scripts"));
    assert_eq!(files_below(&source.join("snapshots")).len(), scripts.len(), "each script needs its transcript");
    let paths: Vec<_> = scripts.iter().step_by(one_of(6)).map(|path| format!("scripts/{}", path.display())).collect();
    let output = folder.test(&Vec::from_iter(paths.iter().map(String::as_str)));
    assert!(output.code == 0 && output.out.contains(&format!("{} passed", paths.len())), "{}", output.golden());
}
