# Runs PostgreSQL, or a client of s1. Usage: postgres.sh serve DATA [OPTION...] | sql SQL... | write | check
set -eu
export PGHOST=s1
verb=$1
shift

case $verb in
serve)
    data=$1
    shift
    # initdb is not crash-safe, so its directory gets the final name only when it is complete.
    if [ ! -d "$data/db" ]; then
        rm -rf "$data/new"
        initdb --auth trust --no-sync --no-locale --wal-segsize 1 "$data/new" > /dev/null
        echo "host all all all trust" >> "$data/new/pg_hba.conf"
        echo "create table t (n int primary key, text text)" | postgres --single -D "$data/new" postgres > /dev/null
        sync
        mv "$data/new" "$data/db"
        sync
    fi
    # A crash just after the lock file is created leaves it empty, and PostgreSQL then refuses to start.
    find "$data/db" -maxdepth 1 -name postmaster.pid -empty -delete
    exec postgres -D "$data/db" -h '*' -k '' "$@"
    ;;
sql)
    printf '%s;\n' "$@" | psql -qAt -v ON_ERROR_STOP=1
    ;;
write)
    # psql prints a row's number after its commit. The client's /tmp keeps these acknowledgements.
    for n in $(seq 12); do
        echo "insert into t values ($n, repeat('x', 1500)) returning n;"
        [ "$n" != 6 ] || echo "checkpoint;"
    done > /tmp/inserts.sql
    psql -qAt -v ON_ERROR_STOP=1 -f /tmp/inserts.sql > /tmp/acknowledged-rows
    ;;
check)
    touch /tmp/acknowledged-rows
    psql -qAt -c "select count(*) || ' rows lost' from generate_series(1, $(wc -l < /tmp/acknowledged-rows)) as written
                  where not exists (select from t where n = written and text = repeat('x', 1500))"
    ;;
*)
    echo "unknown verb: $verb" >&2
    exit 2
    ;;
esac
