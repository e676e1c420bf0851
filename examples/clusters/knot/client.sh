# Adds a TXT record, or lists them. Usage: client.sh add SERVER TEXT | list SERVER
case $1 in
  add) printf '%s\n' "server $2" "zone test." "add key.test. 5 TXT $3" send | knsupdate ;;
  list) kdig +short "@$2" key.test TXT | tr -d '"' | sort | paste -sd , ;;
esac
