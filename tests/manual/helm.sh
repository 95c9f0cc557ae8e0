#!/usr/bin/env bash
# The life of a cluster under the chart. `e2e users chart` runs this, and provides its Kubernetes.
# STORIES names some of the functions in the last lines, to run only those.
# shellcheck disable=SC2034 # The blocks of the page use the variables.
# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

NODE=$SCRATCH/node
export KUBECONFIG=$NODE/cp1/etc/kubernetes/super-admin.conf

helm() { "$HELM" "$@"; }

# The stand-in for the kubelet has no API, but a script that enters each pod.
kubectl() {
  case "$1 $2" in
    'exec -i') sh "$NODE/$3.exec" "${@:5}" ;;
    'exec '*) sh "$NODE/$2.exec" "${@:4}" </dev/null ;;
    *) command kubectl "$@" ;;
  esac
}

at() { kubectl exec "ferrod-$1" -- ferroctl "${@:2}"; }
change() { helm upgrade ferrod "$CHART" --reuse-values "$@" >/dev/null; }
step() { echo "== $* (at $SECONDS s)"; }
field() { kubectl get "$1" --output="jsonpath={$2}"; }
contents() { at "$1" get '' --prefix; }
member_ids() { at 0 member list | cut -d, -f1; }
compacts() { [[ $(field statefulset/ferrod ..args) == *--auto-compaction-retention=24h* ]]; }

# As `await`, at the pace of Kubernetes.
eventually() {
  local deadline=$((SECONDS + 300))
  until ("$@") >"$SCRATCH/awaited" 2>&1; do
    ((SECONDS < deadline)) || fail "$* still fails: $(<"$SCRATCH/awaited")"
    kill -0 "$kubernetes" || fail 'Kubernetes has ended'
    sleep 2
  done
}

has_voters() {
  local list
  list=$(at 0 member list) && echo "$list" &&
    (($(wc -l <<<"$list") == $1 && $(grep -c ', started, .*false$' <<<"$list") == $1)) &&
    at 0 endpoint health --cluster && [[ $(field statefulset/ferrod .status.readyReplicas) == "$1" ]]
}

# serves N: so many members vote, each has all that was written, and they accept another write.
serves() {
  local number
  eventually has_voters "$1"
  for ((number = 0; number < $1; number++)); do
    [[ $(contents "$number") == "$written" ]] || fail "ferrod-$number has other keys: $(contents "$number")"
  done
  at 0 put "key-$((++writes))" value >/dev/null
  written=$(contents 0)
}

is_waiting() { prints WAITING curl -sS --max-time 5 "http://$(field "pod/ferrod-$1" .status.podIP):2381/health"; }
all_wait() { for number in 0 1 2; do eventually is_waiting "$number"; done; }
has_no_jobs() { [[ -z $(kubectl get jobs --output=name) ]]; }
jobs_end() { kubectl wait --for="condition=$1" --timeout=5m jobs --all; }
is_shipped() { prints ": $(($(wc -l <<<"$written") / 2)) keys" at 0 backup verify "$BUCKET" "$@"; }

# Deletes the data volumes of these pods at the same time.
lose() {
  kubectl delete --wait=false "${@/#/pvc/data-ferrod-}"
  kubectl delete "${@/#/pod/ferrod-}"
}

verify_job() {
  kubectl create job trial --from=cronjob/ferrod-verify
  jobs_end "$1"
  prints "$2" cat "$NODE"/trial-*.log
  kubectl delete job trial
  rm "$NODE"/trial-*.log
}

accidents() {
  step 'install'
  block 'helm install'
  jobs_end Complete
  serves 3
  field secret/ferrod-server '.data.tls\.crt' | base64 -d >server.crt
  prints 'does match' openssl x509 -in server.crt -noout -checkhost ferrod.ferrod.svc.cluster.local

  step 'uninstall, and install on the same volumes'
  helm uninstall ferrod --wait
  helm install ferrod "$CHART" --wait --wait-for-jobs >/dev/null
  serves 3
  ! compacts || fail 'an installation on old volumes drops their history'

  step 'all volumes are lost with their backups: no upgrade, rollback or sync founds a cluster'
  kubectl delete --wait=false pvc/backups-ferrod-{0,1,2}
  lose 0 1 2
  all_wait
  change
  eventually has_no_jobs
  helm rollback ferrod 1
  jobs_end Complete
  helm template ferrod "$CHART" | kubectl apply --server-side --force-conflicts --filename=- >/dev/null
  jobs_end Complete
  all_wait
  block 'cluster init'
  written=
  serves 3
  block 'helm uninstall'
}

life() {
  local pod ids
  step '1, 3, 5, 3, 5 and 3 members'
  helm install ferrod "$CHART" --create-namespace --wait --wait-for-jobs --set replicas=1 >/dev/null
  serves 1
  pod=$(field pod/ferrod-0 .metadata.uid)
  change --wait --set replicas=3
  serves 3
  for _ in new-volumes old-volumes; do
    block 'replicas=5'
    serves 5
    refuses 'leaves no majority' change --set replicas=2
    change --wait --set replicas=3
    serves 3
  done
  [[ $(field pod/ferrod-0 .metadata.uid) == "$pod" ]] || fail 'scaling has restarted a member'
  compacts || fail 'an upgrade has turned compaction off'
  refuses 'cannot be changed' change --set tls.enabled=false

  step 'one volume is lost'
  ids=$(member_ids)
  block 'pvc/data-ferrod-1'
  serves 3
  [[ $(member_ids) != "$ids" ]] || fail 'a new volume has an old ID'

  step 'a bucket, and its trial restore'
  openssl rand -base64 32 >backup.key
  block 'create secret'
  serves 3
  eventually is_shipped
  verify_job Complete 'Verified revision'

  step 'two volumes are lost'
  contents 2 >/dev/null
  lose 0 1
  eventually is_waiting 0
  eventually is_waiting 1
  eventually prints ' --yes' at 0 cluster recover
  block 'kubectl exec ferrod-0 -- ferroctl cluster recover'
  is_waiting 0
  block 'recover --yes'
  serves 3

  step 'all volumes are lost: restore from the bucket'
  eventually is_shipped
  lose 0 1 2
  all_wait
  refuses '--ignore-backups' at 0 cluster init --command-timeout=1m
  block 'MEMBER=('
  block 'backup restore'
  serves 3
  refuses 'not empty' block 'backup restore'
  block 'verify.args'
  eventually is_shipped --cluster-id="$ID"
  verify_job Complete "of cluster $(printf %x "$ID")"

  step 'the restored volume is lost'
  lose 0
  serves 3

  step 'the data are wrong: restore from a file'
  block 'snapshot save'
  mv "$NODE"/claims/*/before-restore.db backup.db
  at 0 del '' --prefix
  block 'replicas=0'
  all_wait
  block 'MEMBER=('
  block '<backup.db'
  serves 3

  step 'the trial restore fails with a wrong key'
  kubectl patch secret bucket-keys --patch="{\"stringData\": {\"keys\": \"$(openssl rand -base64 32)\"}}"
  verify_job Failed 'a key that is not in'

  step 'from 3 members to 1'
  block 'membership.size=1'
  serves 1
  block 'helm uninstall'
}

upgrade() {
  local ids authorities=(get certificate ferrod-{client,peer}-ca '--output=jsonpath={..generation}')
  step 'the chart and the programs of 0.1.0'
  mkdir old
  git -C "$REPOSITORY" archive 868b87c5:deploy/chart | tar -xC old
  # Applied as Helm 3 does it.
  helm install ferrod ./old --create-namespace --wait --server-side=false \
    --set image.tag=0.1.0,misspelt=1,backups.keep=3,storage.className=null,flags.quota-backend-bytes=8589934592 >/dev/null
  CHART=./old change --wait --set initialClusterState=existing
  serves 3
  ids=$(member_ids)
  LEVEL=$(curl -sS "http://$(field pod/ferrod-0 .status.podIP):2381/metrics" | awk '/^ferrod_server_cluster_level/ {print $2}')

  step 'upgrade, roll back, and upgrade with a file of values'
  refuses misspelt change
  helm get values ferrod --output=yaml | grep -v misspelt >values.yaml
  refuses 'a newer release' helm upgrade ferrod "$CHART" --values=values.yaml
  helm upgrade ferrod ./old --values=values.yaml >/dev/null
  refuses 'scale afterwards' change --set image.tag="$TAG",replicas=5
  block 'image.tag='
  serves 3
  helm get values ferrod --output=yaml >values.yaml
  helm rollback ferrod --wait
  serves 3
  helm upgrade ferrod "$CHART" --wait --values=values.yaml >/dev/null
  block 'max-cluster-level=0'
  serves 3
  [[ $(member_ids) == "$ids" ]] || fail 'the upgrade has replaced members'
  [[ $(kubectl "${authorities[@]}") == '1 1' ]] || fail 'the upgrade has changed a CA'
  prints --quota-backend-bytes=8589934592 field pod/ferrod-0 ..args
  ! compacts || fail 'the upgrade drops the history'
  has_no_jobs

  step 'the upgraded cluster loses a volume'
  lose 0
  serves 3
  block 'helm uninstall'
}

# One member without TLS, from a tool that renders the chart.
disposable() {
  local values=--set=init=always,replicas=1,tls.enabled=false
  step 'init: always, also with changed values'
  helm template ferrod "$CHART" "$values" | kubectl apply --filename=-
  serves 1
  helm template ferrod "$CHART" "$values,podLabels.changed=true" >rendered.yaml
  kubectl apply --filename=rendered.yaml
  kubectl rollout status statefulset/ferrod --timeout=5m
  jobs_end Complete
  serves 1
  kubectl delete --filename=rendered.yaml
  kubectl delete jobs,pvc --all
}

scheduled() {
  step 'restore from a scheduled backup, after an installation has refused to found a cluster'
  helm install ferrod "$CHART" --create-namespace --wait --wait-for-jobs --set replicas=1,backups.interval=2s >/dev/null
  serves 1
  eventually prints '"totalKey":1,' at 0 snapshot status /var/backups/ferrod --write-out=json
  helm uninstall ferrod --wait
  kubectl delete pvc/data-ferrod-0
  helm install ferrod "$CHART" >/dev/null
  jobs_end Failed
  all_wait
  block 'MEMBER=('
  block 'snapshot status'
  serves 3
  block 'helm uninstall'
}

manifests() {
  local values
  step 'the API server accepts each file of values, and the manifests form a cluster'
  for values in deploy/chart/ci/*; do
    helm template other "$CHART" --values="$values" | kubectl apply --dry-run=server --validate=strict --filename=- >/dev/null
  done
  block 'deploy/kubernetes'
  all_wait
  block 'cluster init'
  serves 3
}

show_logs() {
  local status=$?
  ((status == 0)) || kubectl get pods,pvc,jobs || true
  ((status == 0)) || tail -n 30 "$NODE"/*.log
  ((status == 0)) && [[ -z ${STORIES:-} ]] || exit "$status"
  finish
}

trap show_logs EXIT
mkdir "$NODE"
ln -sf "$KUBECTL" /usr/local/bin/kubectl
ln -s "$REPOSITORY/deploy" "$NODE/credentials.env" .
(cd "$NODE" && exec "$E2E" users chart --is-alone &>kubelet.log) &
kubernetes=$!
helm package "$REPOSITORY/deploy/chart"
CHART=$(echo ferrod-*.tgz)
TAG=$(sed -n 's/^appVersion: //p' deploy/chart/Chart.yaml)
eventually test -e "$NODE/proxy.log"
kubectl config set-context --current --namespace=ferrod
writes=0
for story in ${STORIES:-accidents life upgrade scheduled disposable manifests}; do
  written=
  "$story"
  ! grep -E '^(restarted|killed) ' "$NODE/kubelet.log" || fail 'a container has crashed or hung'
done
step 'the commands of the page work'
