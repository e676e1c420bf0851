# The majority keeps accepting writes during a partition, and they survive a crash.
cluster: {servers: 3, clients: 2, protocol: raft}
steps:
  - put: [c1, color, blue]
  - stabilize
  - partition: [[s1, c1], [s2, s3, c2]]
  - put: [c2, color, red]
  - snapshot: split
  - heal
  - crash: s2
  - expect: get c1 color == red
