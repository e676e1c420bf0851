# Starts PostgreSQL. Usage: db.sh DATA
[ -d "$1/db" ] || { initdb -D "$1/db" --wal-segsize=1 && echo 'host all all all trust' >> "$1/db/pg_hba.conf" && sync; }
exec postgres -D "$1/db" -h '*' -k /tmp
