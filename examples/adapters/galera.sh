# Starts one MariaDB server of a Galera cluster. Usage: galera.sh NAME ADDRESS DATA
name=$1 address=$2 data=$3

cd "$data" || exit

storage="--no-defaults --datadir=$data/db --innodb-log-file-size=8M --innodb-buffer-pool-size=32M"
server="mariadbd $storage --socket=/tmp/db.sock --skip-grant-tables --binlog-format=row
  --wsrep-on=ON --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-provider-options=gcache.size=8M
  --wsrep-cluster-address=gcomm://s1,s2,s3 --wsrep-node-address=$address --wsrep-node-name=$name
  --wsrep-sst-method=rsync"

# After a crash, only InnoDB knows the last transaction that this server committed.
if test -d "$data/db"; then
  position=$($server --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: //p')
  exec $server --wsrep-start-position="$position"
fi

mariadb-install-db $storage --skip-test-db || exit
if test "$name" = s1; then
  exec $server --wsrep-new-cluster
fi
# The cluster must exist before another server can join it.
sleep 2
exec $server
