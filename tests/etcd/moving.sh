# shellcheck shell=bash disable=SC2154
# The steps that docs/use/moving-from-etcd.md describes in words. tests/etcd/kubernetes adds them to
# the shell of tests/cluster/manual.sh, and sets objects_mib.

objects=$(dirname "${BASH_SOURCE[0]}")/objects
export no_proxy='*' NO_PROXY='*'
# etcd 3.4 has no etcdutl yet.
command -v etcdutl >/dev/null || etcdutl() { etcdctl "$@"; }

export APISERVER_FLAGS="--bind-address=127.0.0.1 --advertise-address=127.0.0.1 --cert-dir=.
  --endpoint-reconciler-type=none --token-auth-file=tokens --authorization-mode=RBAC
  --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
  --service-account-issuer=https://issuer.invalid --service-cluster-ip-range=10.98.0.0/24"

start_store_node() { start_node "$1" -etcd "127.0.0.1$1" -memory_mb 1024; }

start_on_etcd() {
  local id
  for id in 1 2 3; do start_store_node "$id"; done
  settle localhost
  echo "$(openssl rand -hex 16),admin,1,system:masters" >tokens
  openssl genrsa -out accounts.key 2048
  run_in_background "etcd --data-dir original.etcd" ""
  etcd_pid=$!
  run_in_background "kube-apiserver \$APISERVER_FLAGS --etcd-servers=http://127.0.0.1:2379" ""
  apiserver_pid=$!
  "$objects" fill "$objects_mib"
}

stop_etcd() {
  kill "$etcd_pid" || return
  wait "$etcd_pid" || true
}

# The API server is killed, because it is idle and a graceful stop can take a minute.
stop_apiserver() {
  "$objects" record && kill -KILL "$apiserver_pid" || return
  wait "$apiserver_pid" || true
}

# For the API server that the page has just started.
check_apiserver() {
  apiserver_pid=$!
  "$objects" compare
}

restart_nodes_while_writing() {
  "$objects" write-until restarted &
  local id writer=$!
  for id in 1 2 3; do
    eventually "multiraftctl node ok-to-stop $id"
    kill "${manual_nodes[id]}" && wait "${manual_nodes[id]}" || return
    start_store_node "$id"
    eventually "curl 'localhost:$((9089 + id))/readyz?caught_up'"
  done
  touch restarted
  wait "$writer" && "$objects" compare
}
