# Runs SQL on whichever of the servers is the primary. Usage: sql.sh SERVER,... SQL
psql -qAt "host=$1 user=postgres target_session_attrs=read-write connect_timeout=2" -c "$2" && exit
# `expect` repeats a failed command, so pause between attempts.
sleep 2
exit 1
