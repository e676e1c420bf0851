# Stores a file that contains its name, or prints files. Usage: client.sh put SERVER NAME | get SERVER NAME...
action=$1 master=$2:933${2#s} volumes=$2:808${2#s}
shift 2
# `expect` repeats a failed command, so pause between attempts.
sleep 1
case $action in
  put) printf %s "$1" | curl -fsSm10 -F file=@- "$master/submit" | jq -er .fid > "$HOME/$1" && test -s "$HOME/$1" && echo ok ;;
  get) for name; do curl -fsSLm10 "$volumes/$(cat "$HOME/$name")"; done ;;
esac
