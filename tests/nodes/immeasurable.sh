# Answers a caller with a number that no float can hold.
. tests/nodes/speak.sh
begin
take
src=${line#*'"src":"'} src=${src%%'"'*}
id=${line#*'"msg_id":'} id=${id%%[,\}]*}
say "$src" "{\"type\":\"echo_ok\",\"in_reply_to\":$id,\"value\":1e400}"
finish
take || true
