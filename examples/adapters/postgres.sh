# Starts PostgreSQL with an empty table of lists. Usage: postgres.sh DATA
set -eu
if [ ! -d "$1/db" ]; then
    initdb --auth trust --no-sync --no-locale --wal-segsize 1 "$1/db" > /dev/null
    echo "host all all all trust" >> "$1/db/pg_hba.conf"
    echo "create table lists (key int primary key, items int[])" | postgres --single -D "$1/db" postgres > /dev/null
fi
exec postgres -D "$1/db" -h '*' -k '' -c deadlock_timeout=50ms
