# A server for the node protocol. It dies if it finds the files of another node or of an earlier run.
set -e
read -r init
name=$(echo "$init" | sed 's/.*"node_id":"\([^"]*\)".*/\1/')
test ! -e state
echo "$name" > state
grep -q old kept
echo "$name" > kept
test ! -e "${TMPDIR:-/tmp}/own-state"
echo "$name" > "${TMPDIR:-/tmp}/own-state"
echo "$name" >> shared/names
eval "$1"
number() { echo "$init" | sed 's/.*"'"$1"'":\([0-9]*\).*/\1/'; }
send() { printf '{"src":"%s","dest":"%s","body":{%s}}\n' "$name" "$1" "$2"; }
send master '"type":"init_ok","lockstep":1,"in_reply_to":'"$(number msg_id)"
send clock '"type":"done","step":'"$(number step)"
read -r end || true
