# Sends a command to the server that a sentinel names as the primary. Usage: primary.sh SENTINEL COMMAND...
primary=$(redis-cli -h "$1" -p 26379 sentinel get-master-addr-by-name main | head -n 1)
shift
exec timeout 5 redis-cli -h "$primary" "$@"
