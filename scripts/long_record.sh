# shellcheck shell=bash
# Reads and writes the record of the commit on which each long check has last passed. The caller is
# in the root of the checkout. The record is itself no part of the code that is checked.

long_record=tests/long_checks

is_the_code_of() { git diff --quiet "$1" -- . ":(exclude)$long_record" 2>/dev/null; }

# Prints nothing if there are uncommitted changes.
commit_of_this_code() { ! is_the_code_of HEAD || git rev-parse --short=12 HEAD; }

row_of() { awk -v name="$1" '$1 == name { print $2, $3, $4 }' "$long_record"; }

has_passed_on_this_code() {
  local commit
  read -r commit _ < <(row_of "$1") && is_the_code_of "$commit"
}

last_pass_of() {
  local commit day minutes
  if read -r commit day minutes < <(row_of "$1"); then
    echo "$commit, $day, $minutes min"
  else
    echo "not recorded"
  fi
}

# record_pass NAME COMMIT SECONDS: COMMIT is what commit_of_this_code printed before the build.
record_pass() {
  local name=$1 commit=$2 minutes=$((($3 + 59) / 60)) text
  [[ $minutes -le 60 ]] || echo "$name took $minutes minutes; divide it in scripts/check_long."
  if [[ -z $commit ]] || ! is_the_code_of "$commit"; then
    echo "$name is not recorded, because the code has changed; commit it and run the check again."
    return 0
  fi
  text=$(
    grep '^#' "$long_record"
    {
      awk -v name="$name" '!/^#/ && $1 != name' "$long_record"
      printf '%-18s %s %s %d\n' "$name" "$commit" "$(date -u +%F)" "$minutes"
    } | LC_ALL=C sort
  )
  echo "$text" >"$long_record"
}

# A check that draws random inputs can fail on code on which it has passed. It must then run again.
record_failure() {
  local text
  has_passed_on_this_code "$1" || return 0
  text=$(awk -v name="$1" '$1 != name' "$long_record") && echo "$text" >"$long_record"
}
