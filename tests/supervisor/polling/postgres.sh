# Starts PostgreSQL. Usage: postgres.sh DATA
PATH=$(printf '%s:' /usr/lib/postgresql/*/bin)$PATH
[ -d "$1/db" ] || initdb -D "$1/db"
exec postgres -D "$1/db" -h '*' -k /tmp
