# Starts one member of the cluster, which s1 creates. Usage: ovsdb.sh ADDRESS DATA
address=$1 database=$2/test.db
founder=10.0.0.1

if ! test -f "$database"; then
  if test "$address" = $founder; then
    ovsdb-tool create-cluster "$database" ovsdb.json "tcp:$address:6643" || exit
  else
    ovsdb-tool join-cluster "$database" test "tcp:$address:6643" tcp:$founder:6643 || exit
  fi
fi
# The adapter does not answer inactivity probes.
cat > /run/ovsdb.json <<END
{"remotes": {"ptcp:6641": {"inactivity-probe": 0}}, "databases": {"$database": {"service-model": "clustered"}}}
END
exec ovsdb-server --config-file=/run/ovsdb.json --unixctl=/run/ovsdb.ctl -vsyslog:off
