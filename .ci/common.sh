# What the scripts in this directory share. Sourcing it changes to the root of the checkout.
# shellcheck shell=bash
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
export CARGO_TARGET_DIR    # also for the packages outside the workspace
export CARGO_INCREMENTAL=0 # everything is built once
# The slow tests save more time in an optimized build than that build costs.
export CARGO_PROFILE_TEST_OPT_LEVEL=${CARGO_PROFILE_TEST_OPT_LEVEL:-1}
export CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=true
# The slow tests keep their CPUs busy, and have time limits.
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$(($(nproc) + 1))}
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
    groff:groff-base openssl:openssl pgrep:procps setpriv:util-linux taskset:util-linux
    serf:serf dqlite-demo:go-dqlite curl:curl redis-sentinel:redis-sentinel /usr/sbin/slapd:slapd ldapadd:ldap-utils
    /usr/sbin/nats-server:nats-server pg_ctlcluster:postgresql
  )
  missing=()
  for pair in "${programs[@]}"; do
    command -v "${pair%%:*}" >/dev/null || missing+=("${pair##*:}")
  done
  python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
  /usr/bin/python3 -c 'import lmdb, plyvel' 2>/dev/null || missing+=(python3-lmdb python3-plyvel)
  /usr/bin/python3 -c 'import psycopg2' 2>/dev/null || missing+=(python3-psycopg2)
  /usr/bin/python3 -c 'import pysyncobj, redis' 2>/dev/null || missing+=(python3-pysyncobj python3-redis)
  install_debian "${missing[@]}"
}

ARM64=aarch64-unknown-linux-gnu

# Switches this stage to the oldest supported Rust, with the standard library for arm64.
use_oldest_rust() {
  local version toolchain
  version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
  if command -v micromamba >/dev/null; then
    toolchain=$cache/rust-$version
    # Its dependencies are a C compiler and a C library, which this machine has.
    install_conda "$toolchain" --no-deps {rust,"rust-std-$(uname -m)-unknown-linux-gnu","rust-std-$ARM64"}"=$version"
  else
    rustup toolchain install "$version" --profile minimal --target "$ARM64" --no-self-update
    toolchain=$(rustup run "$version" rustc --print sysroot)
  fi
  export PATH="$toolchain/bin:$PATH" CARGO_TARGET_DIR=$cache/oldest-rust
  rustc --version | grep -F "rustc $version."
}

# Runs `cargo check` for arm64. The setting skips the C code of mimalloc, which would need a cross compiler.
check_arm64() {
  cargo check --locked --target "$ARM64" --config "target.$ARM64.mimalloc.rustc-link-lib=[]" "$@"
}

mapfile -t longest_tests < <(grep -vE '^(#|$)' .ci/longest-tests.txt)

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
