#!/usr/bin/env bash
# commands.sh ROOT: runs each `backup` and `undo` command among the files of an unpacked image, as
# `docker run --read-only` would: only the volume can be written, and no variable is set.

set -euo pipefail

# Its mounts and processes end with it, and it has no network but its own loopback.
(($$ == 1)) || exec unshare --map-root-user --net --mount --pid --kill-child bash "$0" "$@"

root=$(realpath "$1")
volume=/var/lib/etcd
url=file://$volume/bucket
key=--backup-key-file=$volume/key
unshare=$(command -v unshare)

ip link set lo up
mkdir -p "$root/etc"
echo '127.0.0.1 localhost' >"$root/etc/hosts"
mount --bind "$root" "$root"
mount -o remount,bind,ro "$root"
mount -t tmpfs tmpfs "$root$volume"
cd "$root$volume"

fail() {
  echo "$*" >&2
  tail log >&2
  exit 1
}

# Replaces the shell by a program of the image. A loaded machine must not fail a command.
become() {
  echo "$*" >>commands
  exec env -i PATH=/usr/local/bin ETCDCTL_{DIAL,COMMAND}_TIMEOUT=60s ${ZONE:+"TZ=$ZONE"} \
    "$unshare" --root="$root" --wd="${START:-$volume}" "$@"
}
ctl() { (become ferroctl "$@" 2>&1); }

# ends CODE TEXT WORD...: ferroctl prints the text, and has this exit code.
ends() {
  local output code=0
  output=$(ctl "${@:3}") || code=$?
  [[ $code == "$1" && $output == *"$2"* ]] || fail "ferroctl ${*:3} ends with $code: $output"
}

await() {
  local deadline=$((SECONDS + 60))
  until "$@"; do
    ((SECONDS < deadline)) || fail "$* still fails"
    sleep 0.1
  done
}
is_shipped() { [[ $(ctl backup list "$url") == *"to revision $1 at"* ]]; }

head -c 64 /dev/urandom | base64 --wrap=64 >key
become ferrod --backup-url="$url" "$key" 2>log &
member=$!
await is_shipped 1
ends 0 OK put greeting hello
ends 0 1 del greeting
ends 0 '1 to restore' undo greeting --to-revision=2 --yes
await is_shipped 4
ends 0 '1 to delete' undo --all --from="$url" "$key" --to-revision=3 --dry-run
ends 0 'revision 4' backup now
ends 0 ': 1 keys' backup verify "$url" "$key"
ends 0 'Exported revision 4' backup export "$url" "$key" moment.db
ends 0 'Restored revision 4' backup restore "$url" "$key" --data-dir=restored --bump-revision=1000 --mark-compacted

become ferroctl backup restore "$url" "$key" --follow --data-dir=standby &>following &
await grep -qs Following following
kill $!
wait $! || fail "the standby fails: $(<following)"

# The image has no rules of time zones. The refusal of a time before the window says how it was read.
ends 1 2020-01-15T14:05:00 backup verify "$url" "$key" --to-time='2020-01-15 14:05'
ends 1 2020-01-15T13:05:00 backup verify "$url" "$key" --to-time='15 Jan 2020 14:05 CET'
ZONE=Europe/Berlin ends 128 'zone that TZ names' backup verify "$url" "$key" --to-time='2020-01-15 14:05'
START=/ ends 1 'set TMPDIR' backup verify "$url" "$key"

kill "$member"
wait "$member" || true
ends 0 ', 4, 1, ' snapshot status default.etcd
become ferrod --data-dir=restored --backup-url="$url" "$key" 2>log &
member=$!
await is_shipped 1004
# The row that raises the revision is no key.
ends 0 ': 1 keys' backup verify "$url" "$key"
ends 0 '"total":{"history_bytes":0,"keys":1,' usage --write-out=json

kill "$member"
wait "$member" || true
become ferrod --data-dir=empty --backup-url="$url" "$key" 2>log &
await is_shipped 1
ends 0 Retired backup retire "$url" --generation=2

[[ -z $(find . -maxdepth 1 -name '.?*') ]] || fail "temporary files are left: $(ls -A)"
listed=$(ctl backup --help | sed -n '/^\(Available Commands\|COMMANDS\):/,/^$/s/^\s\+\([a-z]\+\).*/\1/p')
[[ $listed == *verify* ]] || fail 'the help lists no commands'
for command in $listed; do
  grep -q "^ferroctl backup $command" commands || fail "backup $command was not tried"
done
