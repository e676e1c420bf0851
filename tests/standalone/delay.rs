//! `--delay`: messages wait before they leave, so that people can watch them.

use std::time::{Duration, Instant};

use super::harness::{Cluster, Plan, check, under_both};

const DELAY: Duration = Duration::from_millis(200);

#[test]
#[ignore = "slow"]
fn leader_is_elected_and_a_put_takes_four_message_delays() {
    under_both(|protocol| {
        let plan = Plan { arguments: &["--delay", "200ms"], ..Plan::of(protocol) };
        let mut cluster = Cluster::running(&plan);
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 0"), "success");
        cluster.leader();
        let began = Instant::now();
        assert_eq!(client.ask("put 'a' 1"), "success");
        // Four messages: to the leader, to a majority, back to the leader, back to the client.
        assert!(began.elapsed() >= 4 * DELAY, "{:?}", began.elapsed());
        check(&client.history(), &cluster.equal_chains());
    });
}
