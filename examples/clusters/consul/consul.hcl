disable_update_check = true

# By default the leader removes a server that has been unreachable for some seconds, which shrinks the cluster.
autopilot {
  cleanup_dead_servers = false
}
