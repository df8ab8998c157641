# shellcheck shell=bash
# Runs the steps of scripts/check and scripts/check_long, and prints one table of their results.
# A step that fails does not hide the later ones. Callers set `logs` to the directory of the run.

: "${logs:?}"

# The exit status does not depend on the table, because a full disk may keep a row out of it.
has_failed=false

# These would make the steps test less, or test other binaries.
unset GTEST_FILTER PYTEST_ADDOPTS MULTIRAFT_BIN_DIR MULTIRAFT_TEST_STRIDE

# Bash reads a script while it runs it, and exits with status 0 at an early end of the file. That can
# happen if the script is edited meanwhile, so only finish() may report success.
has_finished=false
background=
on_exit() {
  local status=$?
  [[ -z $background ]] || kill -- "-$background" 2>/dev/null
  $has_finished || [[ $status -ne 0 ]] || {
    echo "scripts/check: the script ended before its last step; run it again" >&2
    exit 1
  }
}
trap on_exit EXIT

# A second run would delete the results of the first, and both would build in one directory.
# A check that is a step of another one runs under the lock of that one.
mkdir -p "$logs"
exec {run_lock}>"$(dirname "$logs")/check.lock"
[[ -v INSIDE_A_CHECK ]] || flock --nonblock "$run_lock" || {
  echo "scripts/check: another check is running in this checkout; wait for it, or use another clone" >&2
  exit 2
}
unset INSIDE_A_CHECK
rm -f "$logs/table"

# Runs a step with its output on the terminal.
step() {
  local name=$1
  shift
  echo "=== $name"
  record "$name" "$@"
}

# Runs a step with its output in a file, and shows the end of that file if the step fails. Such
# steps can run in the background.
logged_step() {
  local name=$1 log
  log=$logs/${name//[^A-Za-z0-9]/_}.log
  shift
  echo "=== $name (output in $log)"
  record "$name" to_file "$log" "$@" || {
    tail -n 150 "$log"
    return 1
  }
}

to_file() {
  local log=$1
  shift
  "$@" >"$log" 2>&1
}

# add_row NAME RESULT SECONDS NOTE
add_row() { printf '%-32s %-8s %7s%s\n' "$1" "$2" "$3" "${4:+  $4}" >>"$logs/table"; }

# A step can add a note to its row, by writing it to the file STEP_NOTE.
record() {
  local name=$1 start=$SECONDS result=ok note=$logs/note.$BASHPID
  shift
  # A process that a step leaves behind must not hold the lock.
  STEP_NOTE=$note "$@" {run_lock}>&- || result=FAILED has_failed=true
  echo "--- $name: $result ($((SECONDS - start)) s)"
  add_row "$name" $result $((SECONDS - start)) "$(cat "$note" 2>/dev/null)"
  rm -f "$note"
  [[ $result == ok ]]
}

# start_in_background COMMAND...: runs a function that calls logged_step, beside the later steps. It
# gets a process group of its own, so that it ends with this script.
start_in_background() {
  set -m
  { "$@"; ! $has_failed; } </dev/null >"$logs/background" 2>&1 &
  background=$!
  set +m
}

# Steps that were killed or never started have no row, so the process as a whole must succeed too.
await_background() {
  local status=0
  echo "=== waiting for the steps in the background"
  wait "$background" || status=$?
  background=
  cat "$logs/background"
  if [[ $status -gt 1 ]]; then
    echo "The steps in the background were interrupted (exit status $status); run the check again."
    record "steps in the background" false
  fi
  [[ $status -eq 0 ]] || has_failed=true
}

# Prints the table, and exits with status 1 if a step has failed.
finish() {
  local passed failed
  passed=$(grep -c ' ok ' "$logs/table")
  failed=$(grep -c ' FAILED ' "$logs/table")
  printf '\n%-32s %-8s %7s\n' step result seconds
  cat "$logs/table"
  printf '%-41s %7d\n' "elapsed in total" $SECONDS
  if $has_failed && [[ $failed -eq 0 ]]; then
    echo "A step has failed, and its row could not be written."
    failed=1
  fi
  echo "$passed passed, $failed failed"
  has_finished=true
  ! $has_failed
  exit
}
