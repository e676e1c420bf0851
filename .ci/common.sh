# What the scripts in this directory share. Sourcing it changes to the root of the checkout.
# shellcheck shell=bash
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

checkout=$PWD
CPUS=$(nproc 2>/dev/null || sysctl -n hw.ncpu)
[[ ${CARGO_TARGET_DIR:=target} == /* ]] || CARGO_TARGET_DIR=$checkout/$CARGO_TARGET_DIR
export CARGO_TARGET_DIR    # also for the packages outside the workspace
export CARGO_INCREMENTAL=0 # everything is built once
export CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=true
# Tools, and builds that must not replace the ordinary one.
cache=$CARGO_TARGET_DIR/ci
# The times of stages and tests, also of nested scripts with another target directory.
export CI_TIMES=${CI_TIMES:-$cache/times}

source .ci/lib/stages.sh
source .ci/lib/packages.sh
source .ci/lib/toolchains.sh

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
