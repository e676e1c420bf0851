# A client of the directory. Usage: client.sh init SERVER | add SERVER NAME | list SERVER
login="-x -H ldap://$2:3890 -D cn=admin,o=test -w secret"
case $1 in
  init) printf '%s\n' "dn: o=test" "objectClass: organization" | ldapadd $login ;;
  add) printf '%s\n' "dn: cn=$3,o=test" "objectClass: device" | ldapadd $login ;;
  list) ldapsearch $login -LLL -b o=test objectClass=device cn | sed -n 's/^cn: //p' | sort | paste -sd ' ' ;;
esac
