# Needs consul (conda-forge) and curl (Debian). Run it in this directory.
run:
  command: >-
    consul agent -server -node {name} -bind {address} -data-dir {data} -retry-join s1 -retry-interval 1s
    -hcl 'disable_update_check = true autopilot { cleanup_dead_servers = false } bootstrap_expect = 3'
  agreement: consensus
  ready: Consul agent running
  read: sh -c 'consul kv get -stale=false "$0" 2>&1 | sed "/No key exists/d"' {key}
  write: consul kv put {key} {value}
  refused: No cluster leader
  store: consul kv get -recurse -stale ''
role: sh -c 'consul info | grep -q "state = Leader"'
