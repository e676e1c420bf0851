# Starts the primary (s3) or a secondary of the zone `test`. Usage: knot.sh NAME DATA
name=$1 data=$2

if test "$name" = s3; then
  role="notify: [s1, s2]"
  cp -n test.zone "$data"
else
  role="master: s3"
fi
cat > "$data/knot.conf" <<END
server:
  listen: 0.0.0.0@53
  rundir: /tmp
log:
  - target: stderr
    any: info
database:
  storage: $data
remote:
  - id: s1
    address: 10.0.0.1
  - id: s2
    address: 10.0.0.2
  - id: s3
    address: 10.0.0.3
acl:
  - id: all
    address: 10.0.0.0/8
    action: [transfer, notify, update]
zone:
  - domain: test
    storage: $data
    acl: all
    $role
END
exec knotd -c "$data/knot.conf"
