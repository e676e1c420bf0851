# Usage: with_files.sh SECONDS COMMAND... Runs a command in a new directory, and changes its files after a delay.
cd "$(mktemp -d)" || exit
: > content
(sleep "$1" && echo line >> content && : > stop) &
shift
exec "$@"
