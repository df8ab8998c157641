# shellcheck shell=bash
# Runs the steps of scripts/check and scripts/check_long, and prints one table of their results.
# A step that fails does not hide the later ones. Callers set `logs` to an empty directory.

: "${logs:?}"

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

record() {
  local name=$1 start=$SECONDS result=ok
  shift
  "$@" || result=FAILED
  echo "--- $name: $result ($((SECONDS - start)) s)"
  printf '%-32s %-8s %7d\n' "$name" $result $((SECONDS - start)) >>"$logs/table"
  [[ $result == ok ]]
}

# Prints the table, and exits with status 1 if a step has failed.
finish() {
  local passed failed
  passed=$(grep -c ' ok ' "$logs/table")
  failed=$(grep -c ' FAILED ' "$logs/table")
  printf '\n%-32s %-8s %7s\n' step result seconds
  cat "$logs/table"
  printf '%-41s %7d\n' "elapsed in total" $SECONDS
  echo "$passed passed, $failed failed"
  [[ $failed -eq 0 ]]
  exit
}
