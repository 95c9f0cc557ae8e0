#!/usr/bin/env bash
# Upgrades three members with the level held, rolls back, upgrades again and finishes.
#
# The previous release is played by this one, limited to level 1. To use a real one, set PREVIOUS to
# the folder of its programs.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s
export ETCDCTL_CACERT=$SCRATCH/cert.pem ETCDCTL_CERT=$SCRATCH/cert.pem ETCDCTL_KEY=$SCRATCH/key.pem
ENDPOINTS=https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=root -keyout "$ETCDCTL_KEY" \
  -out "$ETCDCTL_CERT" -addext subjectAltName=IP:10.0.0.1,IP:10.0.0.2,IP:10.0.0.3 2>/dev/null

# Each release is a pair of scripts, which leave its name in the environment of the process.
mkdir "$SCRATCH"/{old,new}
for program in ferrod ferroctl; do
  new=$(command -v "$program")
  old=${PREVIOUS:+$PREVIOUS/$program}
  printf '#!/bin/sh\nRELEASE=new exec "%s" "$@"\n' "$new" >"$SCRATCH/new/$program"
  printf '#!/bin/sh\nRELEASE=old ETCD_MAX_CLUSTER_LEVEL=1 exec "%s" "$@"\n' "${old:-$new}" >"$SCRATCH/old/$program"
done

on() {
  machine "$1"
  ADDRESS=10.0.0.$1
}

# restart RELEASE: step 4 on this machine, and a write that must survive all that follows.
writes=0
restart() {
  block 'systemctl restart'
  grep -qzx "RELEASE=$1" "/proc/$(<"$MACHINE/pid")/environ" || fail "$ADDRESS does not run the $1 release"
  ferroctl --endpoints="https://$ADDRESS:2379" put "key$((++writes))" value
}

# The machines share /usr/local/bin, so each step first puts there what its machine has.
upgrade() {
  for host in 1 2 3; do
    on "$host"
    install "$SCRATCH"/old/* /usr/local/bin
    block 'mkdir -p ~/previous'
    restart new
  done
}

has_level() {
  block 'curl' >levels
  grep -qx "ferrod_server_cluster_level $1" levels
}

install "$SCRATCH"/old/* /usr/local/bin
for host in 1 2 3; do
  on "$host"
  mkdir ~/.cargo
  cp -r "$SCRATCH/new" ~/.cargo/bin
  cat >/etc/default/ferrod <<END
ETCD_NAME=m$host
ETCD_LISTEN_CLIENT_URLS=https://$ADDRESS:2379
ETCD_ADVERTISE_CLIENT_URLS=https://$ADDRESS:2379
ETCD_LISTEN_PEER_URLS=http://$ADDRESS:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$ADDRESS:2380
ETCD_INITIAL_CLUSTER=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380
ETCD_CERT_FILE=$ETCDCTL_CERT
ETCD_KEY_FILE=$ETCDCTL_KEY
ETCD_TRUSTED_CA_FILE=$ETCDCTL_CACERT
END
  systemctl start --no-block ferrod
done
await ferroctl --endpoints="$ENDPOINTS" endpoint health

block 'snapshot save'
ferroctl snapshot status /var/backups/before-upgrade.db
for host in 1 2 3; do
  on "$host"
  LEVEL=1 block 'echo ETCD_MAX_CLUSTER_LEVEL'
done
upgrade
has_level 1

for host in 1 2 3; do
  on "$host"
  block 'install ~/previous'
  restart old
done

upgrade
has_level 1
for host in 1 2 3; do
  on "$host"
  block 'sed -i'
  restart new
done
await has_level 5
prints 'ferrod_server_supported_level 5' cat levels
for host in 1 2 3; do
  prints "\"Count\" : $writes" ferroctl --endpoints="https://10.0.0.$host:2379" get key --prefix --write-out=fields
  await grep 'raised the cluster level' "$SCRATCH/machines/$host/journal"
done
