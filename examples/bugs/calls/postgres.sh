# Starts PostgreSQL from a copy of the template that install.sh creates. Usage: postgres.sh DATA
set -eu
[ -d "$1/db" ] || cp -r calls/postgres-template "$1/db"
exec postgres -D "$1/db" -h '*' -k '' -c shared_buffers=2MB -c autovacuum=off -c max_connections=20 \
    -c max_files_per_process=64 -c max_logical_replication_workers=0 -c bgwriter_delay=10s -c wal_writer_delay=10s
