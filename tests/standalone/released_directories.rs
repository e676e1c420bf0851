//! Data directories that releases have written still open, with all their data.
//!
//! `tests/released/servers/FORMAT/PROTOCOL` is the directory of the only server of the cluster `lab`, after five writes.
//!
//! | format | written by |
//! |---|---|
//! | `log-1` | 08d5ad4 |
//! | `log-2` | e520f5e6 |
//! | `checkpoint-1` | 71b86b39 |
//! | `restored` | `server restore` of 1441f369 |

use std::fs;
use std::path::Path;

use super::harness::{Cluster, Plan};
use crate::support::files::files_below;
use crate::support::sampling::staggered;

const READS: &str = "get k1\nget k2\nget k3\nget k4\nget k5\n";

#[test]
fn released_directories_open_and_take_new_writes() {
    for (shift, format) in ["log-1", "log-2", "checkpoint-1", "restored"].into_iter().enumerate() {
        for protocol in staggered(["gossip", "multi-paxos", "raft"], 3, shift) {
            let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of(protocol) });
            let source =
                Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/released/servers/{format}/{protocol}"));
            fs::create_dir_all(cluster.data(1)).unwrap();
            for file in files_below(&source) {
                fs::write(cluster.data(1).join(&file), fs::read(source.join(&file)).unwrap()).unwrap();
            }
            cluster.start(1);
            let answers = cluster.answers(2, &format!("{READS}put k5 6\n"));
            assert_eq!(answers, ["1", "2", "3", "4", "5", "success"], "{format} {protocol}");
            cluster.kill(1);
            cluster.start(1);
            assert_eq!(cluster.answers(2, READS), ["1", "2", "3", "4", "6"], "{format} {protocol}");
        }
    }
}
