# Needs consul (conda-forge), and curl and jq (Debian). Run it in this directory.
run:
  # Consul 1.7 does not sync the ID that it generates, and cannot start if a crash leaves that file empty.
  command: >-
    sh consul.sh serve {servers:NAME} -node {name} -bind {address} -data-dir {data}
    -node-id 00000000-0000-0000-0000-00000000{id+1000}
  agreement: consensus
  port: 8500
  read: sh consul.sh get {key}
  write: sh consul.sh put {key} {value}
  # Other errors, such as "leadership lost", leave open whether a write takes effect.
  refused: No cluster leader|Failed to connect to 127.0.0.1
  store: sh consul.sh dump
role: sh consul.sh leads {address}
