# Starts one member of the cluster, which s1 creates. Usage: ovsdb.sh ADDRESS DATA
address=$1 database=$2/test.db
founder=10.0.0.1

if ! test -f "$database"; then
  if test "$address" = $founder; then
    ovsdb-tool create-cluster "$database" schema.json "tcp:$address:6643" || exit
  else
    ovsdb-tool join-cluster "$database" test "tcp:$address:6643" tcp:$founder:6643 || exit
  fi
fi
exec ovsdb-server --remote=ptcp:6641 --unixctl=/tmp/ovsdb.ctl "$database"
