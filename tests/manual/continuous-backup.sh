#!/usr/bin/env bash
# Writes an encrypted backup to a directory, reads it, and starts a standby from it.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

has_revision() { ferroctl backup list "file://$PWD/bucket" | grep "to revision $1 at"; }

block 'openssl rand'
block 'ferrod --backup-url' 2>ferrod.log &
await has_revision 1
ferroctl put first 1
ferroctl put second 2
await has_revision 3
block 'backup now'

block 'backup verify'
prints '"revision":2,' etcdutl snapshot status moment.db --write-out=json
refuses 'is encrypted' ferroctl backup verify "file://$PWD/bucket"

block --follow >standby.log 2>&1 &
await grep 'Following from revision 3' standby.log
ferroctl put third 3
await has_revision 4
stop_all
prints 'Restored revision 4' cat standby.log

ferrod --data-dir=standby.etcd 2>standby.log &
await curl -fsS http://127.0.0.1:2379/health
prints 3 ferroctl get third
