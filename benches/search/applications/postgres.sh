# Starts PostgreSQL on a copy of the database that prepare.txt has created. Usage: postgres.sh DATA
set -eu
if [ ! -d "$1/db" ]; then
    cp -r database "$1/db"
    sync
fi
exec "$(cat database/bindir)/postgres" -D "$1/db" -h '*' -k '' -c shared_buffers=2MB -c autovacuum=off
