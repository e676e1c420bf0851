# Starts one member of the cluster, which the first server creates. Usage: node.sh PROGRAM ADDRESS ADDRESSES DATA
set -e
program=$1 address=$2 founder=${3%%,*} database=$4/kv.db state=added
if ! test -f "$database"; then
  state=connected # A new member is ready when it has joined. One that restarts may be in a minority.
  others=$(echo "$3" | tr , '\n' | sed "/^$address\$/d; s/.*/tcp:&:6643/")
  case $address in
    "$founder") ovsdb-tool create-cluster "$database" schema.json "tcp:$address:6643" ;;
    *) ovsdb-tool join-cluster "$database" kv "tcp:$address:6643" $others ;;
  esac
fi
ovsdb-client wait tcp:127.0.0.1:6641 kv $state && echo "member is ready" &
exec "$program" --remote=ptcp:6641 --unixctl=/run/ovsdb.ctl "$database"
