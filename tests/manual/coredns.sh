#!/usr/bin/env bash
# Stores the records of the page. `cargo xtask e2e users coredns` checks CoreDNS's answers for such records.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

ferrod 2>ferrod.log &
await curl -fsS http://127.0.0.1:2379/health

block '_postgresql/a'
prints '"host":"10.0.1.1"' ferroctl get /skydns/local/skydns/web/a
prints '"port":5432' ferroctl get /skydns/local/skydns/_tcp/_postgresql/a

# The key is read at the revision of its put, because its lease could expire first.
block 'lease grant'
ferroctl get /skydns/local/skydns/web/b --rev=4 --write-out=fields >record
grep '^"Lease" : [1-9]' record || fail "the record has no lease: $(<record)"
