# Starts one provider, which also consumes the changes of the others. Usage: openldap.sh ID DATA
id=$1 data=$2

{
  cat <<END
include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload syncprov
serverID $id
database mdb
directory $data
suffix o=test
rootdn cn=admin,o=test
rootpw secret
END
  for peer in 1 2 3; do
    test "$peer" = "$id" || cat <<END
syncrepl rid=$peer provider=ldap://s$peer:3890 searchbase=o=test type=refreshAndPersist
  bindmethod=simple binddn=cn=admin,o=test credentials=secret retry="2 +" network-timeout=5 keepalive=5:3:2
END
  done
  echo "multiprovider on"
  echo "overlay syncprov"
} > "$data/slapd.conf"
# -d keeps slapd in the foreground.
exec slapd -d stats -f "$data/slapd.conf" -h ldap://:3890
