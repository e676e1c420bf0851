# Runs the stages of a script, and reports their results and times.
# shellcheck shell=bash

# The exit code of a stage in which nothing failed, but something could not be run.
NOT_RUN=77
summary=()
exit_code=0
# The stages in the background, by pid.
stage_names=()
stage_logs=()

# run_timed COMMAND...: runs a command in a subshell, and sets `stage_code` and `stage_seconds`.
run_timed() {
  local start=$SECONDS
  # As part of a condition, a function would go on after a failed command.
  set +e
  (
    set -e
    "$@"
  )
  stage_code=$?
  set -e
  stage_seconds=$((SECONDS - start))
}

# record_stage NAME: adds `stage_code` and `stage_seconds` to the summary.
record_stage() {
  local result
  case $stage_code in
    0) result=passed ;;
    "$NOT_RUN") result="NOT RUN" exit_code=$((exit_code == 1 ? 1 : NOT_RUN)) ;;
    *) result=FAILED exit_code=1 ;;
  esac
  summary+=("$(printf '%-28s %5d s  %s' "$1" "$stage_seconds" "$result")")
  echo "=== ${summary[-1]}"
}

# stage NAME COMMAND...: runs a command, and records its result and time for `finish`.
stage() {
  echo "=== $1"
  run_timed "${@:2}"
  record_stage "$1"
}

# Runs a stage, and ends the script unless all stages so far have passed.
required_stage() {
  stage "$@"
  [ "$exit_code" = 0 ] || finish
}

# parallel_stage NAME COMMAND...: starts a stage in the background, as soon as fewer of those run than there are CPUs.
parallel_stage() {
  local log
  wait_for_stages $((CPUS - 1))
  log=$(mktemp)
  echo "=== $1 has started, and writes to $log"
  (
    # Bash makes background jobs ignore Ctrl-C.
    trap - INT QUIT
    run_timed "${@:2}"
    echo "$stage_code $stage_seconds" >"$log.result"
  ) >"$log" 2>&1 &
  stage_names[$!]=$1
  stage_logs[$!]=$log
}

# wait_for_stages COUNT: waits until at most so many stages run in the background.
wait_for_stages() {
  local pid
  while [ "${#stage_names[@]}" -gt "$1" ]; do
    # `wait -n` misses a job that has ended before the call.
    sleep 0.1
    for pid in "${!stage_names[@]}"; do
      if ! kill -0 "$pid" 2>/dev/null; then
        collect_stage "$pid"
      fi
    done
  done
}

# collect_stage PID: prints and records a stage that has ended in the background.
collect_stage() {
  local log=${stage_logs[$1]}
  echo "=== ${stage_names[$1]}"
  cat "$log"
  # A stage that was killed has no result.
  read -r stage_code stage_seconds <"$log.result" || stage_code=1 stage_seconds=0
  record_stage "${stage_names[$1]}"
  rm -f "$log" "$log.result"
  unset "stage_names[$1]"
}

# finish [REMARK]: prints and saves the results of all stages, and exits with 0 only if all have passed.
finish() {
  wait_for_stages 0
  summary+=("$(printf '%-28s %5d s' total "$SECONDS")")
  mkdir -p "$CI_TIMES"
  echo
  printf '%s\n' "${summary[@]}" "$@" | tee "$CI_TIMES/stages-$(basename "$0").txt"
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

# Calls `install_for_PART` for each selected part that has one. This comes before all parts, because a new program makes
# Cargo recompile the tests. A failure does not keep the other parts from getting their programs.
install_for_parts() {
  local part code=0
  for part in "${selected[@]}"; do
    if declare -F "install_for_$part" >/dev/null; then
      run_timed "install_for_$part"
      [ "$stage_code" = 0 ] || code=$stage_code
    fi
  done
  return "$code"
}
