# Starts PostgreSQL from a copy of ./postgres-template, which is much faster than `initdb` in every schedule.
# Usage: postgres.sh template | postgres.sh DATA
set -eu
if [ "$1" = template ]; then
    initdb --username postgres --auth trust --no-sync --no-locale --wal-segsize 1 postgres-template
    echo "host all all all trust" >> postgres-template/pg_hba.conf
    postgres --single -D postgres-template -c min_wal_size=2MB -c max_wal_size=2MB postgres <<END
create table kv (key bigint primary key, value bigint)
update pg_database set datistemplate = false
drop database template0
drop database template1
END
    # Drops the recycled segments of the log.
    pg_resetwal postgres-template
    exit
fi
if [ ! -d "$1/db" ]; then
    cp -r postgres-template "$1/db"
    sync -f "$1/db"
fi
exec postgres -D "$1/db" -h '*' -k '' -c shared_buffers=2MB -c checkpoint_timeout=30s -c io_method=sync \
    -c autovacuum=off -c max_connections=40 -c max_files_per_process=64 -c jit=off -c huge_pages=off \
    -c recovery_init_sync_method=syncfs -c max_logical_replication_workers=0 -c bgwriter_delay=2s -c wal_writer_delay=2s
