# Prints the type and the path of each virtual file twice: as its directory lists it, and as `lstat` reports it.

list() {
    # The fds of `find` come and go, so it does not enter their directories.
    find /sys /proc /proc/self/ -path '/proc/[0-9]*' -prune -o -printf "$1" -name 'fd*' -prune
    find /proc/self/fd/1 /proc/self/fdinfo/1 /dev/fd /dev/random /dev/urandom /dev/std* -printf "$1"
    find /etc -maxdepth 1 \( -name mtab -o -name resolv.conf \) -printf "$1"
}

list '%y,%p\n'
# Asking for the size makes `find` call `lstat`.
list '%y,%p%.0s\n'
