#!/usr/bin/env bash
# Moves a real etcd to ferrod in all ways, and back. The cluster has one member.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

# start PROGRAM DATA_DIR [FLAG...]
start() {
  "$1" "${@:3}" --name=m1 --data-dir="$2" --initial-cluster=m1=http://10.0.0.1:2380 \
    --listen-peer-urls=http://10.0.0.1:2380 --initial-advertise-peer-urls=http://10.0.0.1:2380 \
    --listen-client-urls=http://10.0.0.1:2379 --advertise-client-urls=http://10.0.0.1:2379 2>>"$1.log" &
  await curl -fsS http://10.0.0.1:2379/health
}

endpoint=http://10.0.0.1:2379
ctl() { etcdctl --endpoints="$endpoint" "$@"; }

# All keys with their revisions and leases, the hash of their history, and the users.
content() {
  ctl get '' --prefix --write-out=fields | grep -vE '^"(ClusterID|MemberID|RaftTerm)"'
  ctl endpoint hashkv --write-out=fields | grep '^"Hash"'
  ctl user list
}

# has FILE: the running server has the content that was saved in FILE.
has() {
  content >found
  diff "$1" found || fail "the content is not that of $1"
}

# The user of the package. This namespace has only one id.
echo 'ferrod:x:0:0::/:/bin/false' | cat /etc/passwd - >passwd
mount --bind passwd /etc/passwd

start etcd /var/lib/etcd
ctl put greeting hello
ctl put greeting again
ctl put leased value --lease="$(ctl lease grant 3600 | cut -d' ' -f2)"
ctl user add shop --no-password
content >original
ctl member list >members
block 'etcdctl --endpoints'
stop_all

# The restore is that of disaster.md, without the two flags, as this page says.
ferroctl snapshot restore backup.db --data-dir restored --name m1 \
  --initial-cluster m1=http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380
start ferrod restored
has original
stop_all

block 'ferroctl migrate --data-dir'
mkdir /var/lib/ferrod
block 'chown -R'
start ferrod /var/lib/ferrod
has original
prints "$(<members)" ctl member list
ctl put later write
content >latest
# Once for etcd 3.7, and once for 3.6. The only etcd here is 3.7, which reads both.
block 'snapshot save ferrod.db'
mv ferrod.db 3.7.db
block 'downgrade enable'
block 'snapshot save ferrod.db'
mv ferrod.db 3.6.db
prints '"version":"3.6' etcdutl snapshot status 3.6.db --write-out=json
stop_all

block 'member.etcd'
start etcd /var/lib/etcd
has original
stop_all

block 'NAME=m1'
# shellcheck disable=SC2034 # The next block reads it.
CLUSTER=m1=http://10.0.0.1:2380
for version in 3.7 3.6; do
  mv "$version.db" ferrod.db
  block 'etcdutl snapshot restore'
  start etcd /var/lib/etcd
  has latest
  stop_all
done

# Stands in for systemd with a unit of etcd, and the file that the page adds to it.
systemctl() {
  local program=(etcd) added=/etc/systemd/system/etcd.service.d/ferrod.conf
  [[ ! -e $added ]] || read -ra program <<<"$(sed -n 's|^ExecStart=/usr/bin/||p' "$added")"
  case $* in
    daemon-reload) ;;
    'stop etcd') stop_all ;;
    'start etcd' | 'restart etcd') stop_all && start "${program[0]}" /var/lib/etcd "${program[@]:1}" ;;
    *) fail "the stand-in for systemctl does not know: $*" ;;
  esac
}
mkdir -p /etc/systemd
mount -t tmpfs tmpfs /etc/systemd

rm -r /var/lib/etcd
systemctl start etcd
ctl put greeting hello
content >original
block 'migrate --check'
block 'ExecStart='
prints 'All members run ferrod' ferroctl --endpoints=http://10.0.0.1:2379 migrate --check
has original
block 'downgrade enable'
ctl downgrade cancel
ctl put later write
content >latest
block 'migrate --to-etcd'
has latest

# The etcd here is 3.7, which raises the version again.
has_risen() { curl -fsS http://10.0.0.1:2379/version | grep -F '"etcdcluster":"3.7'; }
await has_risen
block 'member add m4'
ferrod --name=m4 --data-dir=m4 --initial-cluster-state=existing \
  --initial-cluster=m1=http://10.0.0.1:2380,m4=http://10.0.0.4:2380 \
  --listen-peer-urls=http://10.0.0.4:2380 --initial-advertise-peer-urls=http://10.0.0.4:2380 \
  --listen-client-urls=http://10.0.0.4:2379 --advertise-client-urls=http://10.0.0.4:2379 2>>m4.log &
await grep -q 'ready to serve client requests' m4.log
# etcd removes a member only if the others have been connected for five seconds.
sleep 6
block 'member promote'
unset ETCDCTL_ENDPOINTS
endpoint=http://10.0.0.4:2379
await ctl endpoint health
has latest
