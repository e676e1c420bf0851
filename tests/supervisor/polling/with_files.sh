# Usage: with_files.sh SECONDS COMMAND... Runs a command in the node's own directory, and changes its files after a delay.
cd /run || exit
: > content
(sleep "$1" && echo line >> content && : > stop) &
shift
exec "$@"
