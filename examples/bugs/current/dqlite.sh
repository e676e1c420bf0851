# Starts one member of the cluster, which s1 creates. Usage: dqlite.sh ADDRESS DATA
founder=10.0.0.1
test "$1" = $founder || join=--join=$founder:9000

trap 'exit 0' TERM
# The demo exits with 1 if its first statement meets a lock or an election. A crash has another code.
while :; do
    dqlite-demo --api "$1:8000" --db "$1:9000" --dir "$2" $join
    code=$?
    test $code = 1 || exit $code
    sleep 5
done
