# Not a node: the words that the nodes here have in common.
# A word that only the processes of one run have: what a node starts is found by it.
export mark="$1"
# Reads a line, and learns from it the node's own name and the number of the step.
take() {
    IFS= read -r line || return
    me=${line#*'"dest":"'} me=${me%%'"'*}
    step=${line#*'"step":'} step=${step%%,*}
}
# Says something (a body) to somebody.
say() { printf '{"src":"%s","dest":"%s","body":%s}\n' "$me" "$1" "$2"; }
# Ends the step.
finish() { say clock "{\"type\":\"done\",\"step\":$step}"; }
# Answers `init` as a good node does.
begin() {
    take
    msg_id=${line#*'"msg_id":'} msg_id=${msg_id%%,*}
    say master "{\"type\":\"init_ok\",\"in_reply_to\":$msg_id,\"lockstep\":1}"
    finish
}
# Kills the node of this name that has the same master, and waits until it is dead: a zombie, for its parent has not looked yet.
kill_sibling() {
    # The parent of this process is its guard, whose parent is the master.
    read -r process name state master rest <"/proc/$PPID/stat"
    for process in /proc/[0-9]*; do
        read -r number name state parent rest <"$process/stat" && [ "$name $parent" = "($1) $master" ] && sibling=$process
    done 2>/dev/null
    kill -KILL "${sibling#/proc/}"
    until read -r number name state rest <"$sibling/stat" && [ "$state" = Z ]; do :; done
}
