# Creates a variable, or lists those in a server's own replica. Usage: client.sh put SERVER PATH | list SERVER
case $1 in
  put) curl -fsSm10 -XPUT -d '{"Items": {"key": "value"}}' "$2:4646/v1/var/$3" | jq -r .Path ;;
  list) curl -fsSm10 "$2:4646/v1/vars?stale" | jq -r 'map(.Path) | join(" ")' ;;
esac
