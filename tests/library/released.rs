//! Checks that programs of library users still compile and pass: `examples/register.rs` of commit 08d5ad4, and the
//! programs of `docs/programs/library.md` in each release.
//!
//! These texts do not change with the current examples and pages. If an item gets a new name or place, the old one has
//! to stay. The programs of the page are documentation tests, which `src/lib.rs` includes.

#[path = "../library_08d5ad4/register.rs"]
#[expect(dead_code, reason = "an example has a main function")]
mod register;

use sha2::{Digest as _, Sha256};

#[test]
fn sources_match_the_released_versions() {
    let texts = [
        (
            include_str!("../library_08d5ad4/register.rs"),
            "cdcffedb78c3d62961350ac35535e6ced8a914f60cbb2dc53393e31080e00143",
        ),
        (include_str!("../library_08d5ad4.md"), "57f2ec9869f980f91ec06b065a5a8d56c3e692cc918b1b0afaef411d041f4437"),
        (include_str!("../library_e520f5e6.md"), "c43a3906ba315ccfcdee6b2c87f7f38a98cde7be877e8aa9abc141e6e4ce3efe"),
        (include_str!("../library_7b0612ef.md"), "5c132d9d33520fb23291a3fadcd27137a2fb0e8ca684f0c301cbcef67c8afdcd"),
        (include_str!("../library_e048f998.md"), "c5cc5151767565f93bfb03d87a10b940e38dd408f603c0797b54efe2e9104ef0"),
        (include_str!("../library_71b86b39.md"), "d7f265d320fd656ef482b93b342b24b01838c8916312c406aeb6cff5795dfe36"),
        (include_str!("../library_1441f369.md"), "e0a60858ec03f2eab8ecd1850a96bc2e01536be92ba6e5a958eea9483851faca"),
    ];
    for (text, expected) in texts {
        let digest: String = Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect();
        let title = text.lines().next().expect("a text");
        assert_eq!(digest, expected, "`{title}` is a promise: take its text back, and keep the names that it uses");
    }
}
