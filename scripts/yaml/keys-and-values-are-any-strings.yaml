# A key or value may have spaces, quotes and line breaks, begin with `#`, or be empty.
cluster: {servers: 1, clients: 1, protocol: raft}
steps:
  - put: [c1, greeting, "hello world"]
  - put: [c1, "text color", "#fff"]
  - cas: [c1, "text color", "#fff", ""]
  - put:
      client: c1
      key: "#1"
      value: |
        say "a"
        then	b
  - get: [c1, greeting]
  - expect: get c1 greeting == "hello world"
  - expect: [get, c1, "text color", ==, ""]
  - expect: [get, c1, "#1", ==, "say \"a\"\nthen\tb\n"]
  - printStore: s1
  - snapshot: strings
