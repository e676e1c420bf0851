# Starts one server. Usage: ejabberd.sh NAME DATA
# Debian's ejabberdctl runs only under the system's service account, so this script starts the Erlang VM directly.
name=$1 data=$2

cp -f ejabberd.yml "$data" || exit
export EJABBERD_CONFIG_PATH="$data/ejabberd.yml" EJABBERD_LOG_PATH="$data/ejabberd.log"
export ERL_LIBS="/usr/lib/$(uname -m)-linux-gnu"
cd "$data" || exit
# With prevent_overlapping_partitions, a late report of a lost connection can disconnect a node that has just returned.
exec erl -noinput -sname "ejabberd@$name" -setcookie c -start_epmd false -erl_epmd_port 4370 \
  -kernel net_ticktime 8 -kernel prevent_overlapping_partitions false -mnesia dir "\"$data/db\"" -s ejabberd
