#!/bin/sh
# A server that exits after a disk error. Then server 1 refuses to start, and any other erases its data.
cd "$2" || exit 1
if [ -e /tmp/had-error ]; then
  [ "$1" != 1 ] || exit 1
  : >kept
elif [ ! -e kept ]; then
  echo data >kept
  sync kept .
fi
while echo line >>log; do
  sleep 0.2
done
touch /tmp/had-error
exit 1
