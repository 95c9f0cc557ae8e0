#!/usr/bin/env bash
# All members of the cluster of clusters.md lose Kubernetes' objects, and a backup brings every key, revision and lease
# back. The commands are those of etcd's tools: first with ferroctl under the name etcdctl, then with the real ones.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=tests/manual/three-members.sh
source "$REPOSITORY/tests/manual/three-members.sh"
# clusters.sh runs the other blocks of the page.
trap - EXIT

export ETCDCTL_API=3
objects=100000 backup=$SCRATCH/snapshot.db
api=/registry/apiregistration.k8s.io/apiservices/v1.apps
# As in etcdctl, `get` takes its timeout only from the flag, which conflicts with the variable.
long() (unset ETCDCTL_COMMAND_TIMEOUT && "$@" --command-timeout=5m)

contents() {
  long at "$1" get '' --prefix | sha256sum
  at "$1" endpoint hashkv | cut -d, -f2
  long at "$1" get '' --prefix --keys-only --write-out=fields | grep -avE '^"(ClusterID|MemberID|RaftTerm)"' | sha256sum
  at "$1" lease list | sort
}

# drill CLIENT RESTORER
drill() {
  local host client=("$1" --endpoints="$ENDPOINTS")
  [[ $("${client[@]}" endpoint health 2>&1 | grep -c 'is healthy: successfully committed proposal') == 3 ]] || fail 'not all are healthy'
  prints "$api"$'\nk8s' "${client[@]}" get "$api"
  prints 'etcdctl version: 3.' "${client[@]}" version
  (($(long "${client[@]}" get / --prefix --keys-only | grep -c .) == objects)) || fail 'not all keys are listed'
  "$1" --endpoints=https://10.0.0.1:2379 snapshot save "$backup"
  lose 1 2 3
  for host in 1 2 3; do
    on "$host"
    rm -rf /var/lib/ferrod/*
    "$2" snapshot restore "$backup" --name "$NAME" --data-dir=/var/lib/ferrod --initial-cluster-token etcd-cluster \
      --initial-cluster m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380,m3=https://10.0.0.3:2380 \
      --initial-advertise-peer-urls "https://$ADDRESS:2380"
    [[ $2 != etcdutl ]] || ferroctl migrate --data-dir=/var/lib/ferrod
    systemctl start --no-block ferrod
  done
  await "${client[@]}" endpoint health
  rm "$backup"
  for host in 1 2 3; do diff "$SCRATCH/expected" <(contents "$host"); done
}

# shellcheck disable=SC2119 # It needs no further settings.
set_up_cluster
e2e fill --objects="$objects" --endpoints="$ENDPOINTS" --cacert="$ETCDCTL_CACERT" --cert="$ETCDCTL_CERT" --key="$ETCDCTL_KEY"
contents 1 >"$SCRATCH/expected"
ln -s "$(command -v ferroctl)" "$SCRATCH/etcdctl"
drill "$SCRATCH/etcdctl" "$SCRATCH/etcdctl"
drill etcdctl etcdutl
