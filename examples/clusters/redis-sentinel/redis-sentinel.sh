# Starts Redis and its sentinel. Usage: redis-sentinel.sh ADDRESS DATA
address=$1 data=$2
first_primary=10.0.0.1

cd "$data" || exit
# Both programs record a failover in their configuration files, so a restart must keep the files.
if ! test -f sentinel.conf; then
  printf '%s\n' "protected-mode no" "appendonly yes" > redis.conf
  test "$address" = $first_primary || echo "replicaof $first_primary 6379" >> redis.conf
  cat > sentinel.conf <<END
sentinel monitor main $first_primary 6379 2
sentinel down-after-milliseconds main 3000
sentinel failover-timeout main 10000
END
fi
redis-server ./redis.conf &
exec redis-sentinel ./sentinel.conf
