# A redis replica is promoted during a partition. Both servers then accept writes, so the check fails.
steps:
  - run:
      command: redis-server --protected-mode no --save '' --dir {data} --repl-diskless-sync-delay 0
      gateway: redis
  - cluster: servers=2 clients=1
  - exec: c1 "redis-cli -h s2 replicaof s1 6379"
  - expect: exec c1 "redis-cli -h s2 info replication" contains master_link_status:up within 20s
  - workload: lin-kv rate=20 time=3s
  - wait: 1s
  - partition: s1 | s2 c1
  - exec: c1 "redis-cli -h s2 replicaof no one"
  - wait: 1s
  - heal
