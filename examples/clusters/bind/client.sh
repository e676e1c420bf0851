# Adds a TXT record, or lists them. Usage: client.sh add SERVER TEXT | list SERVER
case $1 in
  add) printf '%s\n' "server $2" "zone test." "update add key.test. 5 TXT $3" send | nsupdate ;;
  # `expect` repeats a failed command, so pause between attempts.
  list) sleep 1 && dig +short "@$2" key.test TXT | tr -d '"' | sort | paste -sd , ;;
esac
