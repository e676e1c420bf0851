# What the scripts in this directory share. Sourcing it changes to the root of the checkout.
# shellcheck shell=bash
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

checkout=$PWD
[[ ${CARGO_TARGET_DIR:=target} == /* ]] || CARGO_TARGET_DIR=$checkout/$CARGO_TARGET_DIR
export CARGO_TARGET_DIR    # also for the packages outside the workspace
export CARGO_INCREMENTAL=0 # everything is built once
# The slow tests save more time in an optimized build than that build costs.
export CARGO_PROFILE_TEST_OPT_LEVEL=${CARGO_PROFILE_TEST_OPT_LEVEL:-1}
export CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=true
# The slow tests keep their CPUs busy, and have time limits.
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$(($(nproc 2>/dev/null || sysctl -n hw.ncpu) + 1))}
# Tools, and builds that must not replace the ordinary one.
cache=$CARGO_TARGET_DIR/ci

# The exit code of a stage in which nothing failed, but something could not be run.
NOT_RUN=77
summary=()
exit_code=0

# stage NAME COMMAND...: runs a command in a subshell, and records its result and time for `finish`.
stage() {
  local start=$SECONDS result
  echo "=== $1"
  # As part of a condition, a function would go on after a failed command.
  set +e
  (
    set -e
    "${@:2}"
  )
  case $? in
    0) result=passed ;;
    "$NOT_RUN") result="NOT RUN" exit_code=$((exit_code == 1 ? 1 : NOT_RUN)) ;;
    *) result=FAILED exit_code=1 ;;
  esac
  set -e
  summary+=("$(printf '%-24s %5d s  %s' "$1" $((SECONDS - start)) "$result")")
  echo "=== ${summary[-1]}"
}

# Runs a stage, and ends the script unless it passes.
required_stage() {
  stage "$@"
  [ "$exit_code" = 0 ] || finish
}

# Prints the results of all stages, and exits with 0 only if all have passed.
finish() {
  printf '%s\n' "" "${summary[@]}"
  printf '%-24s %5d s\n' total "$SECONDS"
  exit "$exit_code"
}

# select_parts ARGUMENT...: sets `selected` to the named parts, or to all `PARTS`. With `--list`, prints them and exits.
select_parts() {
  local part
  if [ "$*" = --list ]; then
    printf '%s\n' "${PARTS[@]}"
    exit 0
  fi
  [ $# -gt 0 ] || set -- "${PARTS[@]}"
  for part; do
    if ! declare -F "part_$part" >/dev/null; then
      echo "there is no part \`$part\`; the parts are: ${PARTS[*]}" >&2
      exit 2
    fi
  done
  selected=("$@")
}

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
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-remove "${missing[@]}"
)

# Where Debian installs the modules of Node.js. Only its own build of Node.js looks there.
DEBIAN_NODE_MODULES=/usr/share/nodejs

# install_conda DIRECTORY PACKAGE...: installs packages from conda-forge, unless the directory has them.
install_conda() {
  [ "$(cat "$1/installed" 2>/dev/null)" != "${*:2}" ] || return 0
  micromamba create --yes --quiet --channel conda-forge --prefix "$@" && echo "${*:2}" >"$1/installed"
}

install_test_programs() {
  for component in rustfmt clippy; do
    if ! cargo "${component/rustfmt/fmt}" --version >/dev/null 2>&1; then
      rustup component add "$component"
    fi
  done
  # Each program that a test declares with #[needs], and its Debian package. The sandbox of `master grade` sees only system directories.
  programs=(
    python3:python3-venv perl:perl cc:gcc g++:g++ make:make npm:npm chromium:chromium
    /usr/bin/go:golang-go /usr/bin/node:nodejs /usr/bin/ruby:ruby /usr/bin/javac:default-jdk-headless
    redis-server:redis-server redis-cli:redis-tools etcd:etcd-server etcdctl:etcd-client
    groff:groff-base openssl:openssl /bin/ps:procps setpriv:util-linux taskset:util-linux strace:strace gdb:gdb
    serf:serf dqlite-demo:go-dqlite curl:curl redis-sentinel:redis-sentinel /usr/sbin/slapd:slapd ldapadd:ldap-utils
    /usr/sbin/nats-server:nats-server pg_ctlcluster:postgresql /usr/bin/pytest:python3-pytest patchelf:patchelf
    busybox:busybox-static
  )
  missing=()
  for pair in "${programs[@]}"; do
    command -v "${pair%%:*}" >/dev/null || missing+=("${pair##*:}")
  done
  python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
  /usr/bin/python3 -c 'import lmdb, plyvel' 2>/dev/null || missing+=(python3-lmdb python3-plyvel)
  /usr/bin/python3 -c 'import psycopg2' 2>/dev/null || missing+=(python3-psycopg2)
  /usr/bin/python3 -c 'import pysyncobj, redis' 2>/dev/null || missing+=(python3-pysyncobj python3-redis)
  [ -e /usr/share/java/junit4.jar ] || missing+=(junit4)
  install_debian "${missing[@]}"
}

ARM64=aarch64-unknown-linux-gnu
# The Rust of release archives, and of the checks for macOS.
RELEASE_RUST=1.94.0

# use_rust VERSION TARGET...: switches this stage to a version of Rust, with the standard libraries for more targets.
use_rust() {
  local toolchain=$cache/rust-$1 target packages=(rust "rust-std-$(uname -m)-unknown-linux-gnu")
  if [ "$(uname)" = Linux ] && command -v micromamba >/dev/null; then
    for target in "${@:2}"; do
      toolchain+=-$target
      if [[ $target == *-musl ]]; then
        # conda-forge has no standard library for musl, so Cargo compiles one.
        packages+=(rust-src)
        export RUSTC_BOOTSTRAP=1 CARGO_UNSTABLE_BUILD_STD=std
      else
        packages+=("rust-std-$target")
      fi
    done
    # Its dependencies are a C compiler and a C library, which this machine has.
    install_conda "$toolchain" --no-deps "${packages[@]/%/=$1}"
  else
    rustup toolchain install "$1" --profile minimal --no-self-update
    rustup target add --toolchain "$1" "${@:2}"
    toolchain=$(rustup run "$1" rustc --print sysroot)
  fi
  export PATH="$toolchain/bin:$PATH" CARGO_TARGET_DIR=$cache/built-with-$1
  rustc --version | grep -F "rustc $1"
}

use_oldest_rust() {
  use_rust "$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)" "$ARM64"
}

# Provides `cargo zigbuild`. Zig compiles C and links for musl and macOS, without an SDK.
use_zig() {
  [ -x "$cache/zig/bin/pip" ] || python3 -m venv "$cache/zig"
  "$cache/zig/bin/pip" install --quiet --disable-pip-version-check cargo-zigbuild==0.24.1 ziglang==0.14.1
  export PATH="$cache/zig/bin:$PATH" XDG_CACHE_HOME=$cache/zig/cache
}

# build_static TARGET: builds the programs of a release archive for Linux.
build_static() {
  local program
  export CARGO_PROFILE_RELEASE_STRIP=true
  use_rust "$RELEASE_RUST" "$1"
  use_zig
  for program in master server client; do
    # Zig provides musl's startup files. A standard library that Cargo has compiled comes without them.
    cargo-zigbuild rustc --locked --release --target "$1" --package splitbrain --bin "$program" -- -C link-self-contained=no
  done
}

# check_for TARGET OPTION...: runs `cargo check`. The setting skips the C code of mimalloc, which needs a cross compiler.
check_for() {
  cargo check --locked --config "target.$1.mimalloc.rustc-link-lib=[]" --target "$@"
}

# Prints the lines that follow a command in the README.
readme_output_of() {
  awk -v command="\$ $1" '/^(\$ |```)/ { inside = ($0 == command); next } inside' "$checkout/README.md" | grep .
}

# check_installation DIRECTORY: checks that the programs in a directory start, and run the YAML script of the README.
check_installation() {
  local program expected
  for program in master server client; do
    "$1/$program" --version
  done
  expected=$(readme_output_of 'master < scripts/failover.yaml')
  readme_output_of 'cat scripts/failover.yaml' | "$1/master" | diff -u <(echo "$expected") -
}

# The Bash of macOS has no `mapfile`.
read -ra longest_tests < <(grep -vE '^(#|$)' .ci/longest-tests.txt | xargs)

# Builds the tests. Fails if an entry of longest-tests.txt is not the name of an ignored test.
build_tests() {
  local ignored
  cargo test --locked --no-run
  ignored=$(cargo test --quiet --tests -- --ignored --list | sed -n 's/: test$//p')
  if printf '%s\n' "${longest_tests[@]}" | grep -vxFf <(echo "$ignored"); then
    echo ".ci/longest-tests.txt lists the names above, but no ignored test has them; correct or remove them" >&2
    return 1
  fi
}

# Runs the tests that the arguments select, except the longest.
test_without_longest() {
  cargo test --no-fail-fast -- "$@" --exact "${longest_tests[@]/#/--skip=}"
}
