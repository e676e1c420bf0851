# Starts PostgreSQL in the node's data directory. The arguments are options of `postgres`.
set -e
export PGDATA="$SPLITBRAIN_DATA/pg"
if [ ! -d "$PGDATA" ]; then
    # One `sync` is much faster than the sync of each file by initdb.
    initdb --auth trust --no-locale --no-sync > /dev/null
    sync
fi
exec postgres -c listen_addresses='*' -c unix_socket_directories= -c shared_buffers=1MB "$@"
