# Ships the queued orders. An order stays on this worker's own list until the database has it. Usage: worker.sh NAME
export PGCONNECT_TIMEOUT=3
while sleep 1; do
  order=$(redis-cli -h queue lindex "$1" 0)
  [ -n "$order" ] || order=$(redis-cli -h queue brpoplpush orders "$1" 0)
  psql -h db postgres -c "update orders set state = 'shipped' where id = $order" && redis-cli -h queue lpop "$1"
done
