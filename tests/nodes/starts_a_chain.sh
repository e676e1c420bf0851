# A good node that starts a chain of processes: each starts the next in a new session, and exits.
# No list of processes is true for long. If the chain is not ended, it ends by itself.
export next='[ "$1" = 0 ] || { setsid sh -c "$next" sh "$(($1 - 1))" & }'
sh -c "$next" sh 500
. tests/nodes/starts_many.sh
