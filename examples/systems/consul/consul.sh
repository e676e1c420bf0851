# Usage: consul.sh serve SERVERS OPTION... | get KEY | put KEY VALUE | dump | leads ADDRESS
set -e
# Prints the body of a 200, and nothing for a 404. Anything else is an error.
api() {
  reply=$(curl -sS -w '%{http_code}' "127.0.0.1:8500/v1/$@")
  case $reply in *200) printf %s "${reply%200}" ;; 404) ;; *) echo "${reply%???}" >&2; return 1 ;; esac
}
key() { jq -rn --arg key "$1" '$key | @uri'; }
case $1 in
  serve) servers=$2; shift 2
    exec consul agent -server -bootstrap-expect "$(echo "$servers" | tr , '\n' | wc -l)" -retry-join "${servers%%,*}" \
      -retry-interval 1s -config-file consul.hcl "$@" ;;
  get) api "kv/$(key "$2")?raw&consistent" ;;
  put) result=$(api "kv/$(key "$2")" -X PUT --data-raw "$3"); test "$result" = true ;;
  dump) entries=$(api 'kv/?recurse&stale')
    printf %s "$entries" | jq -r '.[] | .Key + "\t" + (.Value // "" | @base64d)' ;;
  leads) test "$(api status/leader)" = "\"$2:8300\"" ;;
esac
