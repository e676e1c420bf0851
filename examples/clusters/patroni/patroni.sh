# Starts Patroni, which elects the primary with its built-in Raft. Usage: patroni.sh NAME DATA
name=$1 data=$2
partners=$(printf '"%s:2222"\n' s1 s2 s3 | grep -v "$name" | paste -sd ,)

cd "$data" || exit
cat > patroni.yml <<END
scope: c
name: $name
restapi: {listen: "0.0.0.0:8008", connect_address: "$name:8008"}
raft: {data_dir: "$data", self_addr: "$name:2222", partner_addrs: [$partners]}
bootstrap:
  dcs: {ttl: 20, loop_wait: 2, retry_timeout: 5, synchronous_mode: true}
  initdb: [no-sync, {wal-segsize: "1"}]
  pg_hba: [host all all all trust, host replication all all trust]
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $name:5432
  data_dir: $data/db
  pgpass: $data/pgpass
  parameters: {unix_socket_directories: /tmp}
  authentication: {superuser: {username: postgres}, replication: {username: copy, password: copy}}
END
exec patroni patroni.yml
