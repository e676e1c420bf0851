# Starts PostgreSQL in the node's data directory. The arguments are options of `postgres`.
set -e
export PGDATA="$SPLITBRAIN_DATA/pg"
if [ ! -d "$PGDATA" ]; then
    # One `sync` is much faster than the sync of each file by initdb.
    initdb --auth trust --no-locale --no-sync --wal-segsize 1 > /dev/null
    sync
fi
# A crash just after the lock file is created leaves it empty, and PostgreSQL then refuses to start.
find "$PGDATA" -maxdepth 1 -name postmaster.pid -empty -delete
exec postgres -c listen_addresses='*' -c unix_socket_directories= -c shared_buffers=1MB "$@"
