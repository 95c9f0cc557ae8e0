#!/usr/bin/env bash
# Founds a cluster from a members file, without TLS and with it, and exchanges a member. Then loses a
# majority, and all disks, and follows disaster.md.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=tests/manual/three-members.sh
source "$REPOSITORY/tests/manual/three-members.sh"

has_greeting() { [[ $(at "$1" get greeting --consistency=s --print-value-only) == hello ]]; }
has_voters() { [[ $(at 2 member list | grep ', started,.*false$' | cut -d, -f3 | sort | xargs) == "$*" ]]; }

# The machines share one network, so only the first can listen on all addresses.
machine 8
grep --max-count=1 --after-context=4 '^voters:' "$PAGE" >/etc/ferrod/members.yaml
unshare --uts bash -c "hostname m1.example && source $(find_block 'ferrod --members-file')" 2>m1.log &
for host in 2 3; do
  ferrod --members-file=/etc/ferrod/members.yaml --name="m$host" --listen-client-urls="http://10.0.0.$host:2479" 2>"m$host.log" &
done
block 'init --endpoints=http:'
prints 'm1, http://10.0.0.1:2380, http://10.0.0.1:2379' ferroctl member list
refuses 'is not the peer URL' ferroctl cluster init
stop_all

machine 9
block 'for ca in' 2>/dev/null
provision m4 10.0.0.4 2>/dev/null
for host in 3 2 1; do
  configure "$host" ETCD_BACKUP_URL=file:///var/backups/bucket
  block '--no-block'
done
health() { curl --silent --cacert "$ETCDCTL_CACERT" --cert "$ETCDCTL_CERT" --key "$ETCDCTL_KEY" "https://$ADDRESS:2379/health"; }
waits_for() { health | grep "WAITING: .*$1"; }
await waits_for 'cluster init'
block 'init --endpoints="https:'
has_voters m1 m2 m3
block 'put greeting'
elsewhere 'ETCD_INITIAL_CLUSTER=' disaster.sh

# Each port requires a certificate from its own CA.
ask() { curl --silent --show-error --fail "$@"; }
admin=(--cert /etc/ferrod/client.pem --key /etc/ferrod/client-key.pem)
prints true ask --cacert /etc/ferrod/ca.pem "${admin[@]}" https://10.0.0.1:2379/health
refuses 'curl:' ask --cacert /etc/ferrod/ca.pem https://10.0.0.1:2379/health
refuses 'curl:' ask --cacert /etc/ferrod/peer-ca.pem "${admin[@]}" https://10.0.0.1:2380/version
await grep 'rejected connection on peer endpoint' "$MACHINE/journal"

refuses 'does not list' at 1 member add m4 --peer-urls=https://10.0.0.4:2380
await is_shipped
start_standby
configure 4 ETCD_BACKUP_URL=file:///var/backups/bucket
for host in 1 2 3 4; do
  on "$host"
  block "echo '  m4"
done
block '--no-block'
await has_greeting 4
for host in 4 3 2 1; do
  on "$host"
  block '/ m1:/d'
done
await has_voters m2 m3 m4
await waits_for 'does not list m1'
test -d /var/lib/ferrod/member.removed-1/db

split_page "$REPOSITORY/docs/disaster.md" "$SCRATCH/disaster"
BLOCKS=$SCRATCH/disaster
sed -i s/m1,m2/m3,m4/ "$(find_block --lost=)"
systemctl stop ferrod

# on_hosts COMMAND HOST...: ends on m2.
on_hosts() {
  local host
  for host in "${@:2}"; do
    BLOCKS='' on "$host"
    $1
  done
  BLOCKS='' on 2
}

start_empty() {
  systemctl stop ferrod
  rm -r /var/lib/ferrod/member
  systemctl start --no-block ferrod
}

recover() {
  on_hosts 'systemctl stop ferrod' 3 4
  block 'recover --endpoints' >plan
  prints '--lost=m3,m4 --yes' cat plan
  prints 'ferroctl backup retire' cat plan
  block '--lost='
  at 2 put after recovery
  confirm_restore
  on_hosts start_empty 3
  on_hosts 'systemctl start --no-block ferrod' 4
  await has_voters m2 m3 m4
}

restore_on_one() {
  # shellcheck disable=SC2034 # The block reads them.
  local BUCKET=$BACKUP_URL DATA_DIR=/var/lib/ferrod MOMENT=''
  on_hosts 'systemctl stop ferrod' 2 3 4
  on_hosts start_empty 2 3 4
  refuses '--ignore-backups' ferroctl cluster init --endpoints="https://$ADDRESS:2380"
  block 'restored-'
  for host in 2 3 4; do await has_greeting "$host"; done
  await is_shipped
  refuses 'ferroctl backup retire' ferroctl backup verify "$BUCKET"
  confirm_restore
}

repeat recover restore_on_one
