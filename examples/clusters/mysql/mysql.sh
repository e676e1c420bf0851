# Starts one MySQL server of a replication group. Usage: mysql.sh ID DATA
test -d "$2/db" || mysqld --no-defaults --initialize-insecure --datadir="$2/db" --innodb-redo-log-capacity=8M || exit
exec mysqld --no-defaults --datadir="$2/db" --server-id="$1" --mysqlx=OFF --innodb-redo-log-capacity=8M \
  --gtid-mode=ON --enforce-gtid-consistency=ON --plugin-load-add=group_replication.so \
  --group-replication-group-name=aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa --group-replication-start-on-boot=OFF \
  --group-replication-local-address="s$1:33061" --group-replication-group-seeds=s1:33061,s2:33061,s3:33061 \
  --group-replication-recovery-get-public-key=ON
