# Starts one member of the cluster, which s1 creates. Usage: ovsdb.sh PROGRAM ADDRESS DATA
set -e
database=$3/test.db
others=$(seq -f 'tcp:10.0.0.%g:6643' 3 | grep -vF "tcp:$2:")
test -f "$database" || case $2 in
  10.0.0.1) ovsdb-tool create-cluster "$database" current/ovsdb.json "tcp:$2:6643" ;;
  *) ovsdb-tool join-cluster "$database" test "tcp:$2:6643" $others ;;
esac
exec "$1" --remote=ptcp:6641 --unixctl=/run/ovsdb.ctl "$database"
