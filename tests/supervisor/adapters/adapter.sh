# Misbehaves as a request says, and connects to its server for workloads. Usage: bash adapter.sh SERVER DATA [FLAG]
# It is replaced after each failure, and bash starts several times faster than Python.
server=$1
data=$2
flag=$3

# Sets `value` to the first group of a pattern in the request.
extract() {
  [[ $request =~ $1 ]]
  value=${BASH_REMATCH[1]}
}

fail() {
  echo "$1" >&2
  exit 1
}

connect() {
  : <"/dev/tcp/$server/80" || exit
}

count=0
while read -r request; do
  count=$((count + 1))
  extract '"type":"([^"]*)"'
  type=$value
  fields=
  case $type in
    init)
      extract '"node_ids":([^]]*])'
      servers=$value
      SECONDS=0
      ;;
    who) fields=",\"server\":\"$server\",\"host\":\"$HOSTNAME\",\"servers\":$servers,\"lines\":$count" ;;
    hang) sleep 1000 ;;
    die) exec python3 -S die.py ;;
    print_text) echo connected ;;
    omit_id) echo '{"body":{"type":"x"}}' ;;
    reply_to_7) echo '{"body":{"type":"x","in_reply_to":7}}' ;;
    add | read)
      connect
      fields=',"value":[]'
      ;;
    echo)
      echo "$server" >>"$data/asked"
      mapfile asked <"$data/asked"
      [[ $flag == --stale ]] && ((SECONDS > 5)) && fail 'idle for too long'
      [[ $flag == --wedged ]] && ((${#asked[@]} > 2)) && fail 'no leader'
      connect
      extract '"echo":("[^"]*")'
      fields=",\"echo\":$value"
      ;;
  esac
  extract '"msg_id":([0-9]*)'
  echo "{\"body\":{\"type\":\"${type}_ok\",\"in_reply_to\":$value$fields}}"
done
