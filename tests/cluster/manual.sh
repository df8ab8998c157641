# shellcheck shell=bash
# The shell in which manual.py runs a page. All `run` functions take a command, and a text that its
# output must contain. The commands share this shell, so their variables and folder stay.

exec 3>&1 # For failures inside a command whose output goes to a file.
manual_count=0
manual_slowdown=${manual_slowdown:-1}
manual_background=()

# prepare CHECKOUT PROGRAMS FOLDER: FOLDER becomes a checkout in which everything is built already.
prepare() {
  set -e
  ip link set lo up
  # Health demands a large disk. On a small one scripts/quickstart gets small reserve files.
  mount -t tmpfs -o size=16g manual "$3"
  mkdir "$3/tmp"
  mount -t tmpfs -o size=1g manual "$3/tmp"
  manual_files=$3/test manual_root=$1 manual_build=${2%/*}
  mkdir -p "$manual_files/bin" "$3"/checkout/{scripts,build/release}
  cd "$3/checkout"
  ln -s "$1"/scripts/{quickstart,demo_load} scripts
  ln -s "$1/clients" clients
  ln -s "$2" build/release/bin
  touch build/release/build.ninja
  ln -s /bin/true scripts/deps
  ln -s /bin/true "$manual_files/bin/cmake"
  printf '127.0.0.%s\n' '1 localhost' '11 a' '12 b' '13 c' '14 d' >"$manual_files/hosts"
  mount --bind "$manual_files/hosts" /etc/hosts
  # An error status fails a command. As a person would, curl tries again during an election.
  printf '%s\n' silent show-error fail 'retry = 5' 'noproxy = *' \
    "max-time = $((40 * manual_slowdown))" >"$manual_files/.curlrc"
  export PATH=$manual_files/bin:$2:$PATH CURL_HOME=$manual_files TMPDIR=$3/tmp
  export MULTIRAFT_WORKERS=1 MULTIRAFT_LOG_SEGMENT_MB=13
  set +e -o pipefail
}

multiraftctl() { timeout $((40 * manual_slowdown)) multiraftctl "$@"; }

give_up() {
  echo "FAILED: $1" >&3
  tail -n 6 "$manual_files"/[0-9][0-9][0-9] >&3
  exit 1
}

begin() {
  printf -v manual_output '%s/%03d' "$manual_files" $((++manual_count))
  echo "$manual_count: $1"
  touch "$manual_output"
}

eventually() {
  local seconds=$((30 * manual_slowdown))
  local deadline=$((SECONDS + seconds))
  until eval "$1" >/dev/null 2>&1; do
    ((SECONDS < deadline)) || give_up "not within $seconds s: $1"
    sleep 0.2
  done
}

expect() { [[ -z $1 ]] || grep -qF -- "$1" "$manual_output" || give_up "it does not print: $1"; }

run() {
  begin "$1"
  if ! eval "$1" >"$manual_output" 2>&1; then
    # Without a terminal, multiraftctl cannot ask for confirmation, and names the switch instead.
    grep -qe --yes "$manual_output" || give_up "$1"
    eval "$1 --yes" >"$manual_output" 2>&1 || give_up "$1"
  fi
  expect "$2"
}

run_failing() {
  begin "$1"
  if eval "$1" >"$manual_output" 2>&1; then give_up "it does not fail: $1"; fi
  expect "$2"
}

# For a command that ends with `&`. It counts as started once it has printed something.
run_in_background() {
  begin "$1"
  # The function multiraftctl would put a shell in between, which `kill $!` would end instead.
  eval "${1/#multiraftctl /timeout $((40 * manual_slowdown)) multiraftctl } >$manual_output 2>&1 &"
  eventually "test -s $manual_output"
  manual_background+=("grep -qF -- ${2@Q} $manual_output")
}

check_background() {
  local condition
  for condition in "${manual_background[@]}"; do eventually "$condition"; done
}

begin_example() { manual_example_start=$((manual_count + 1)); }

# Prints what the commands of the last block have printed, in the order of the commands.
show_output() {
  local number
  check_background
  echo "--- output"
  for ((number = manual_example_start; number <= manual_count; ++number)); do
    # Unlike cat, awk ends the last line.
    awk 1 "$(printf '%s/%03d' "$manual_files" "$number")"
  done
  echo "--- end of output"
}

# Each of these takes the source of a program, and runs it with the library of the checkout.
run_python_program() { PYTHONPATH=clients/python/src python3 -B -c "$1"; }

run_go_program() (
  cd "$(mktemp -d)" && printf %s "$1" >main.go && go mod init example 2>/dev/null &&
    go mod edit -require multiraft@v0.0.0 -replace "multiraft=$manual_root/clients/go" &&
    GOPROXY=off go run .
)

run_ts_program() (
  cd "$(mktemp -d)" && printf %s "$1" >main.mjs && mkdir node_modules &&
    ln -s "$manual_root/clients/typescript" node_modules/multiraft && node main.mjs
)

run_cpp_program() (
  local flags
  mkdir cpp && cd cpp && printf %s "$1" >main.cc &&
    command -p cmake --install "$manual_build" --component library --prefix "$PWD" >/dev/null &&
    read -r -a flags < <(pkg-config --cflags --libs "$(find "$PWD" -name multiraft.pc)") &&
    c++ -std=c++20 main.cc "${flags[@]}" && ./a.out
)

# A node would occupy its terminal. It is left running once it is ready.
run_node() {
  begin "$1"
  # The server keeps a reserve file that it finds, and otherwise writes 256 MiB of zeros.
  if [[ $1 =~ -state_dir[\ =]([a-z0-9]+)\  ]]; then
    mkdir -p "${BASH_REMATCH[1]}" && touch "${BASH_REMATCH[1]}/reserve"
  fi
  eval "$1 >$manual_output 2>&1 &"
  local pid=$!
  [[ $1 =~ -id[\ =]([0-9]+) ]] && manual_nodes[BASH_REMATCH[1]]=$pid
  eventually "grep -qE ' ready( |$)' $manual_output || ! kill -0 $pid"
  kill -0 "$pid" || give_up "the node has ended: $1"
}

# The remaining functions are for <!-- test: ... -->, which does what a page describes in words.

# start_node ID [FLAG...]: with the ports of scripts/quickstart, and the state directory nodeID.
start_node() {
  local id=$1 join=
  shift
  ((id == 1)) || join="-join 127.0.0.1:8080"
  run_node "multiraft -state_dir node$id -id $id -raft 127.0.0.1:$((8079 + id)) \
    -api 127.0.0.1:$((9089 + id)) $join $*"
}

stop_node() {
  local id
  for id in "$@"; do
    kill -KILL "${manual_nodes[id]}"
    wait "${manual_nodes[id]}"
  done
  return 0
}

# has_voters COUNT GROUP [HOST]
has_voters() { [[ $(curl "${3:-localhost}:9090/v1/groups/$2" | grep -o '"voter"' | wc -l) -eq $1 ]]; }

# settle [HOST]: until the registry, group 1 and the first range have three voters.
settle() {
  local group
  for group in 0 1 $((1 << 62)); do eventually "has_voters 3 $group $*"; done
}

start_cluster() {
  local id
  for id in 1 2 3; do start_node "$id"; done
  settle localhost
}
