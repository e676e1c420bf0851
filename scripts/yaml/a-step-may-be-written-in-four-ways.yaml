# A step is a name, or what follows it as a text, as a list or by the names of the parameters; and what lines write with
# commas, bars and colons has a list or a key of its own.
cluster: {servers: 3, clients: 2}
steps:
  - put: c1 a 1
  - put: [c1, a, 2]
  - put: {value: 3, key: a, client: c1}
  - put:
      - c1
      - "null"   # in quotes it is a text
      - 1.50
  - delay: {messages: s1 -> s2, delay: 5ms}
  - cut: [[s1, s2], s3]
  - put: c1 a 4
  - heal
  - partition: [[s1, s2], [s3]]
  - put: c1 a 5
  - heal
  - async: {name: late, do: {put: [c2, b, 1]}}
  - await: late
  - when: {condition: s1 sends write to s3, do: {cut: [s1, s3]}}
  - par:
      - put: [c1, x, 1]
      - put: [c2, y, 2]
  - fails: {mend: [s1, s2]}
  - at: {console: c1, line: "put 'two words' {'x': 1}"}
  - at: {console: s1, line: print kv}
  - kill: [s1, s2]
  - printStore: s3
