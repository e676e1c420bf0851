# `from` and `to` select one direction of a link, and `between` selects both.
cluster: {servers: 3, clients: 2}
network:
  - delay: {from: s1, to: s2, delay: 50ms}
  - cut: {between: [s2, s3]}
  - drop: {to: s1, type: write, next: 1}
steps:
  - printNetwork
  - put: [c1, x, 1]
  - put: [c2, y, 2]
