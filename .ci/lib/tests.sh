# Runs tests, and records the time of each.
# shellcheck shell=bash

# timed_tests NAME ARGUMENT...: runs `cargo test`, and lists the tests in $CI_TIMES/tests-NAME.txt, the slowest first.
timed_tests() {
  local log=$CI_TIMES/tests-$1.log code=0
  mkdir -p "$CI_TIMES"
  cargo test --locked --no-fail-fast --config "target.'cfg(unix)'.runner=['$checkout/.ci/lib/report-time']" "${@:2}" |
    tee "$log" || code=$?
  sed -nE 's/^test (.*) \.\.\. .* <([0-9.]+)s>$/\2 \1/p' "$log" | sort -rn >"$CI_TIMES/tests-$1.txt"
  if [ ! -s "$CI_TIMES/tests-$1.txt" ]; then
    echo "no test has run" >&2
    return 1
  fi
  if grep -F ' ... ignored, needs ' "$log"; then
    echo "the tests above have not run; add what they need to .ci/lib/packages.sh, or use a host that has it" >&2
    return 1
  fi
  return "$code"
}

# slow_tests NAME TEST...: runs ignored tests of the suite, by their exact names. One that lacks a program fails.
slow_tests() {
  # These tests keep their CPUs busy, and have time limits.
  timed_tests "$1" --test suite -- --ignored --test-threads $((CPUS + 1)) --exact "${@:2}"
}
