#!/usr/bin/env bash
# Takes a manual backup, a scheduled one and one of a stopped member, and checks their contents.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

ferrod --data-dir=/var/lib/ferrod 2>ferrod.log &
await curl -fsS http://127.0.0.1:2379/health
ferroctl put first 1

block '2379 snapshot save'
[[ ! -e backup.db.part ]] || fail "the partial file is left"
block 'snapshot status'
prints '"revision":2,' etcdutl snapshot status backup.db --write-out=json
head -c -32 backup.db >damaged.db
head -c 32 /dev/zero >>damaged.db
refuses sha256 ferroctl snapshot status damaged.db

ferroctl put second 2
refuses 'stop the member first' ferroctl snapshot save running.db --data-dir /var/lib/ferrod
stop_all
block '--data-dir /var/lib/ferrod'
prints '"revision":3,' ferroctl snapshot status backup.db --write-out=json

ferroctl snapshot restore backup.db --data-dir restored
prints 700 stat -c %a restored/member/wal

block ETCD_BACKUP_DIR
await test -d /var/backups/ferrod
systemctl stop ferrod

# With the page's interval, the first backup can take a minute.
ferrod --backup-dir=/var/backups/ferrod --backup-interval=1s --backup-keep=0 2>scheduled.log &
await compgen -G '/var/backups/ferrod/ferrod-*-*T*Z.db'
files=(/var/backups/ferrod/ferrod-*.db)
ferroctl snapshot status "${files[0]}"
has_metric() { curl -fsS http://127.0.0.1:2379/metrics | grep "$1"; }
await has_metric '^ferrod_backup_last_success_timestamp_seconds [1-9]'
