# Sends a request to this node's application once a minute, until one succeeds. Usage: requests.sh MINUTES
for _ in $(seq "$1"); do
    curl -s --fail-with-body --max-time 30 localhost:8000 && exit
    sleep 60
done
exit 1
