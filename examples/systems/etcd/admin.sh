# The actions that take more than one command. Usage: admin.sh add NAME | remove NAME | move-leader NAME | compact
set -e

# This read is linearizable, so the local member then knows every change of the members that has taken effect.
header=$(etcdctl get any --write-out fields)
members=$(etcdctl member list)
id=$(echo "$members" | sed -n "s|,.*http://$2:2380.*||p")

case $1 in
  # A repeated `member add` has several errors, and one of them does not prove that the first has taken effect.
  add) test -n "$id" || etcdctl member add "$2" --peer-urls "http://$2:2380" ;;
  remove) test -z "$id" || etcdctl member remove "$id" ;;
  move-leader)
    # Only the leader accepts this, and `etcdctl` would fail if one of several endpoints were down.
    for endpoint in $(echo "$members" | grep -o 'http://[^:]*:2379'); do
      etcdctl --endpoints "$endpoint" --dial-timeout 1s move-leader "$id" && exit
    done
    exit 1
    ;;
  compact) etcdctl compact --physical "$(echo "$header" | sed -n 's/^"Revision" : //p')" ;;
  *) exit 2 ;;
esac
