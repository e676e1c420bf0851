# Stores the keys a to i, or counts those that can be read. Usage: client.sh put SERVER | count SERVER
for key in a b c d e f g h i; do
  case $1 in
    put) printf 'set %s 0 0 1\r\nx\r\n' $key ;;
    count) printf 'get %s\r\n' $key ;;
  esac
done | socat -t 2 - "tcp:$2:22121,shut-none" | grep -cE '^(STORED|VALUE)'
