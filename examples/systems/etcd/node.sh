# Starts one member. Usage: node.sh PROGRAM new|existing NAME DATA MEMBERS
# Frequent snapshots make restarts and new members read one.
exec "$1" --initial-cluster-state "$2" --name "$3" --data-dir "$4" --initial-cluster "$5" --snapshot-count 100 \
  --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "http://$3:2380" \
  --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "http://$3:2379"
