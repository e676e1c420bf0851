disable_update_check = true
client_addr = "0.0.0.0"
# By default the leader removes a server that has been unreachable for some seconds, which shrinks the cluster.
autopilot { cleanup_dead_servers = false }
# By default an election takes up to 10 s, and a server without a leader holds a request for 7 s.
performance { raft_multiplier = 1, rpc_hold_timeout = "1s" }
