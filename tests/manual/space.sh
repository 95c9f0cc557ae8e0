#!/usr/bin/env bash
# Exceeds the quota, recovers without a defragmentation, and then shrinks the file.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

# Prints a field of the member's status.
status() { ferroctl endpoint status --write-out=fields | awk -v name="\"$1\"" '$1 == name { print $3 }'; }

ferrod --quota-backend-bytes=4000000 2>ferrod.log &
await curl -fsS http://127.0.0.1:2379/health
head -c 375000 /dev/urandom | base64 -w0 >value
for _ in {1..100}; do
  ferroctl put key <value >written 2>&1 || break
done
prints 'etcdserver: mvcc: database space exceeded' cat written
prints NOSPACE ferroctl alarm list
prints key ferroctl get key --keys-only

block 'grep DBSize' >output
prints '"DBSizeInUse"' cat output
prints '"DBSizeQuota" : 4000000' cat output

block 'ferroctl usage /'
block 'ferroctl usage --callers'
prints 127.0.0.1 ferroctl usage --callers

block 'alarm disarm'
[[ -z $(ferroctl alarm list) ]] || fail "the alarm stays"
prints OK ferroctl put key <value

before=$(status DBSize)
# The page gives its own limit.
unset ETCDCTL_COMMAND_TIMEOUT
block 'ferroctl defrag'
after=$(status DBSize)
((after < before / 2)) || fail "the database has $after bytes, and had $before"
