# Prints the hash of each block. Without `set -e`, a server that does not respond would show an empty chain.
set -e
count=$(sh cli.sh getblockcount)
for height in $(seq "$count"); do sh cli.sh getblockhash "$height"; done
