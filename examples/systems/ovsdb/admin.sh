# Changes the members, and succeeds only once that is committed. Usage: admin.sh await|kick ADDRESS
# A new server asks to join automatically, so `await` only checks.
set -e
server=tcp:$2:6643

is_listed() {
  status=$(ovs-appctl -t /run/ovsdb.ctl cluster/status kv) || exit
  echo "$status" | sed -n '/^Servers:/,$p' | grep -qF " at $server)"
}

# The list shows a change before it is committed. A later write commits it, or shows that it was dropped.
commit() {
  insert="{\"op\": \"insert\", \"table\": \"requests\", \"row\": {\"id\": \"$(cat /proc/sys/kernel/random/uuid)\"}}"
  result=$(ovsdb-client --no-leader-only transact tcp:127.0.0.1:6641 "[\"kv\", $insert]")
  case $result in *'"error"'*) exit 1 ;; esac
}

case $1 in
  await) is_listed && commit && is_listed ;;
  kick)
    if is_listed; then
      ovs-appctl -t /run/ovsdb.ctl cluster/kick kv "$server"
      exit 1
    fi
    commit
    ! is_listed
    ;;
  *) exit 2 ;;
esac
