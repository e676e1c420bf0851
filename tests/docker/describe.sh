#!/bin/sh
# Writes what the program of an image sees to /dev/shm/seen, and stays alive. It leaves out the differences from Docker
# that docs/programs/images.md lists.
each_file() {
  busybox find / \( -path /proc -o -path /sys -o -path /dev -o -path /run/splitbrain -o -path /.dockerenv \
    -o -regex '/etc/\(hosts\|hostname\|mtab\|resolv.conf\|nsswitch.conf\|gai.conf\|machine-id\)' \) -prune \
    -o "$@" {} + | busybox sort
}
{
  printf 'argument <%s>\n' "$0" "$@"
  busybox env | busybox grep -v '^SPLITBRAIN_\|^ANTITHESIS_' | busybox sort
  busybox id
  pwd -P
  umask
  each_file -exec busybox stat -c '%N %F %a'
  each_file -type f -perm -004 -exec busybox md5sum
} >/dev/shm/seen
echo described
exec busybox sleep 600
