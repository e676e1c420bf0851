# Creates the directory `database`, with the tables of both applications.
set -eu
bindir=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
"$bindir/initdb" --auth trust --no-sync --no-locale --wal-segsize 1 database
echo "host all all all trust" >> database/pg_hba.conf
"$bindir/postgres" --single -j -D database -c exit_on_error=on postgres < programs/schema.sql
# Every run copies the directory. Most of it would be templates and spare WAL segments.
"$bindir/postgres" --single -D database -c exit_on_error=on postgres <<SQL
update pg_database set datistemplate = false
drop database template0
drop database template1
SQL
"$bindir/pg_resetwal" database
echo "$bindir" > database/bindir
