# A client of the database. Usage: client.sh put ADDRESS KEY | list ADDRESS
client="ovsdb-client --timeout=10 --no-leader-only"
server=tcp:$2:6641
case $1 in
  put)
    # Deleting the key first makes a retry harmless.
    $client transact "$server" '["test",
      {"op": "delete", "table": "keys", "where": [["key", "==", "'"$3"'"]]},
      {"op": "insert", "table": "keys", "row": {"key": "'"$3"'"}}]' | grep uuid | grep -qv error && echo ok
    ;;
  list) $client --format=csv --no-headings dump "$server" test keys key | grep -v ' table$' | sort | paste -sd ' ' ;;
esac
