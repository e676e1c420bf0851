# Starts one member of the cluster, which the first server creates. Usage: node.sh ADDRESS ADDRESSES DATA
set -e
address=$1 founder=${2%%,*} database=$3/kv.db state=added
if ! test -f "$database"; then
  state=connected # A new member is ready when it has joined. One that restarts may be in a minority.
  case $address in
    "$founder") ovsdb-tool create-cluster "$database" schema.json "tcp:$address:6643" ;;
    *) ovsdb-tool join-cluster "$database" kv "tcp:$address:6643" "tcp:$founder:6643" ;;
  esac
fi
ovsdb-client wait tcp:127.0.0.1:6641 kv $state && echo "member is ready" &
exec ovsdb-server --remote=ptcp:6641:127.0.0.1 --unixctl=none "$database"
