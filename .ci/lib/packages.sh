# Installs programs from Debian and conda-forge.
# shellcheck shell=bash

# Installs those of the given Debian packages that are missing.
install_debian() (
  missing=()
  for package; do
    [ "$(dpkg-query -Wf '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
  done
  [ "${#missing[@]}" -gt 0 ] || exit 0
  # Debian starts the service of a package that it installs, unless this file forbids it.
  policy=/usr/sbin/policy-rc.d
  if [ ! -e "$policy" ]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod +x "$policy"
  fi
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-remove --no-install-recommends "${missing[@]}"
)

# Where Debian installs the modules of Node.js. Only its own build of Node.js looks there.
DEBIAN_NODE_MODULES=/usr/share/nodejs

# install_conda DIRECTORY PACKAGE...: installs packages from conda-forge, unless the directory has them.
install_conda() {
  [ "$(cat "$1/installed" 2>/dev/null)" != "${*:2}" ] || return 0
  micromamba create --yes --quiet --channel conda-forge --prefix "$@" && echo "${*:2}" >"$1/installed"
}

# The clusters that run under other hosts too. They need only Debian's packages.
SMALL_CLUSTERS=(dqlite haproxy knot mosquitto openldap ovsdb pgbouncer redis-sentinel serf zookeeper)

# Prints a PATH with Debian's servers.
system_path() {
  echo "$(printf '%s:' /usr/lib/postgresql/*/bin)/usr/sbin:/usr/bin"
}

# Prints a line for each test with `#[needs]`: its file, its name, `quick` or `slow`, and its requirements.
list_requirements() {
  git ls-files '*.rs' | xargs awk '
    /^ *#\[(test_needs::)?needs\(/ { needs = $0 }
    /^ *#\[ignore/ { is_slow = 1 }
    /^ *fn / {
      sub(/\(.*/, "", $2)
      if (needs) print FILENAME, $2, (is_slow ? "slow" : "quick"), needs
      needs = is_slow = 0
    }'
}

# Words of `#[needs]`, and the packages that provide them. Each Debian system has the other programs.
TEST_PACKAGES=(
  python3:python3 perl:perl cc:{gcc,libc6-dev} gcc:{gcc,libc6-dev} g++:g++ make:make chromium:chromium go:golang-go
  node:nodejs ruby:ruby java:default-jdk-headless javac:{default-jdk-headless,junit4} redis-server:redis-server
  redis-cli:redis-tools redis-sentinel:redis-sentinel etcd:etcd-{server,client} groff:groff-base openssl:openssl
  ps:procps strace:strace serf:serf dqlite-demo:go-dqlite curl:curl slapd:slapd ldapadd:ldap-utils
  nats-server:nats-server pg_ctlcluster:postgresql pytest:python3-pytest patchelf:patchelf busybox:busybox-static
  gdb:{gdb,libc6-dbg} litecoind:litecoind ovsdb-server:openvswitch-common jq:jq
)

# install_test_programs REGEX: installs what those tests need whose lines in `list_requirements` match.
install_test_programs() {
  local requirements pair packages
  requirements=$(list_requirements | grep -E "$1" | cut -d' ' -f4-)
  mapfile -t packages < <(grep -oE 'python3 with \w+' <<<"$requirements" | sed 's/ with /-/')
  for pair in "${TEST_PACKAGES[@]}"; do
    if grep -qwF "${pair%:*}" <<<"$requirements"; then
      packages+=("${pair#*:}")
    fi
  done
  install_debian "${packages[@]}"
}
