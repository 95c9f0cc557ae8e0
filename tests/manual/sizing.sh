#!/usr/bin/env bash
# Applies the settings of the page to one member, and checks the defaults and rules that it states.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s

size() { ferroctl endpoint status --write-out=fields | grep "\"$1\"" | tr -dc 0-9; }

# The stand-in for systemctl has a longer election timeout than the server.
echo ETCD_ELECTION_TIMEOUT=1000 >/etc/default/ferrod
systemctl start ferrod
prints OK ferroctl put greeting hello

block 'wal_fsync' >output
prints etcd_disk_wal_fsync_duration_seconds_sum cat output
prints etcd_disk_wal_fsync_duration_seconds_count cat output
(($(size DBSizeQuota) == 2 << 30)) || fail 'the default quota is not 2 GiB'
prints 'TTL(2s)' ferroctl lease grant 1
(($(grep VmSize "/proc/$(<"$SCRATCH/pid")/status" | tr -dc 0-9) >= 64 << 20)) || fail 'the map is below 64 GiB'

head -c $((1536 * 1024 + 1)) /dev/zero | tr '\0' x >value
refuses 'request is too large' ferroctl put large <value
puts() { echo && seq -f 'put key%g value' "$1" && echo && echo; }
prints SUCCESS ferroctl txn < <(puts 128)
refuses 'too many operations in txn request' ferroctl txn < <(puts 129)

ferroctl put greeting again
block 'ETCD_QUOTA_BACKEND_BYTES'
(($(size DBSizeQuota) == 8 << 30)) || fail 'the quota is not 8 GiB'
prints '"auto-compaction-retention":"1h0m0s"' cat "$SCRATCH/journal"

ferroctl compaction --physical "$(size Revision)"
refuses 'required revision has been compacted' ferroctl get greeting --rev=2

block 'ETCD_HEARTBEAT_INTERVAL'
prints '"heartbeat-interval":"300ms"' cat "$SCRATCH/journal"
prints 'TTL(5s)' ferroctl lease grant 1
refuses 'should be at least as 5 times' ferrod --election-timeout=499
refuses 'is too long' ferrod --election-timeout=50001
