# Three unmodified etcd members stay linearizable while one of them is partitioned.
steps:
  - run:
      command: >-
        etcd --name {name} --data-dir {data} --initial-cluster {servers:NAME=http://NAME:2380}
        --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{name}:2380
        --listen-client-urls http://{address}:2379 --advertise-client-urls http://{name}:2379
      gateway: etcd
  - cluster: servers=3
  - workload: lin-kv rate=20 time=10s
  - wait: 2s
  - partition: s1 | s2 s3
  - wait: 4s
  - heal
