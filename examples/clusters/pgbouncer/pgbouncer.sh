# Starts PgBouncer in front of the primary (s3) or a standby. Usage: pgbouncer.sh NAME DATA
name=$1 data=$2

cd "$data" || exit
if ! test -d db; then
  if test "$name" = s3; then
    initdb --no-sync --wal-segsize 1 db || exit
    printf 'host %s all all trust\n' all replication >> db/pg_hba.conf
  else
    until pg_basebackup -h s3 -D db --checkpoint fast --write-recovery-conf; do sleep 1; done
  fi
fi
echo '"postgres" ""' > users
cat > pgbouncer.ini <<END
[databases]
postgres = host=127.0.0.1
[pgbouncer]
listen_addr = *
auth_type = trust
auth_file = users
server_login_retry = 1
END
pgbouncer pgbouncer.ini &
exec postgres -D db -h '*' -k /tmp -c wal_keep_size=64MB
