disable_update_check = true

server {
  enabled          = true
  bootstrap_expect = 3

  server_join {
    retry_join     = ["s1", "s2", "s3"]
    retry_interval = "1s"
  }
}

consul {
  auto_advertise   = false
  server_auto_join = false
}

# By default the leader removes a server that has been unreachable for some seconds, which shrinks the cluster.
autopilot {
  cleanup_dead_servers = false
}
