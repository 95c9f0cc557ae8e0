#!/usr/bin/env bash
# Sets keys back from the history and from a backup, and compares the output with the page.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

# Runs a block on a terminal, and answers its question with yes.
agree() {
  python3 -I - "$(find_block "$1")" <<'PYTHON'
import os, pty, sys

pid, terminal = pty.fork()
if pid == 0:
    os.execvp("bash", ["bash", "-e", sys.argv[1]])
shown = b""
try:
    while more := os.read(terminal, 4096):
        shown += more
        if shown.endswith(b"[y/N] "):
            os.write(terminal, b"y\n")
except OSError:
    pass
# Of each line, what is left after its progress was overwritten.
for line in shown.decode().split("\r\n")[:-1]:
    print(line.split("\r")[-1])
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
PYTHON
}

backup_has() { curl -fsS http://127.0.0.1:2379/metrics | grep -x "ferrod_backup_window_end_revision $1"; }

ferrod --data-dir=/var/lib/ferrod --backup-url=file:///var/backups/ferrod 2>ferrod.log &
await backup_has 1
ferroctl put /app/colour blue
ferroctl put /app/name shop
ferroctl put /app/size 10
ferroctl put /app/colour red
ferroctl put /app/debug true
ferroctl del /app/size

block '/settings --to-revision' >listed
prints 'restore "/app/size"' cat listed
prints red ferroctl get /app/colour

agree 'ferroctl undo --prefix /app/ --to-revision 4' >shown
sed -n '/^revert  /,/^Set 3 keys/p' "$PAGE" | diff - shown
prints blue ferroctl get /app/colour

timeout 60 bash "$(find_block 'ferroctl watch')" >events &
await grep '"ModRevision" : 5' events

goes_back_to() { bash "$(find_block '2s ago')" | grep "back to $1:"; }
await goes_back_to 8

# The page's moment is ten minutes ago, so the test names one of its own.
await backup_has 8
sleep 0.2
before=$(date --utc +%FT%T.%3NZ)
sleep 0.2
ferroctl del --prefix /app/
ferroctl compaction 9
await backup_has 9
refuses --from ferroctl undo --prefix /app/ --to-revision 8 --yes
sed -i "s/10m ago/$before/" "$(find_block '--from file:')"
agree '--from file:' >shown
prints 'Set 3 keys back to revision 8.' cat shown
prints 10 ferroctl get /app/size

# The member restarts without its data.
stop_all
ferrod --data-dir=/var/lib/empty --backup-url=file:///var/backups/ferrod 2>ferrod.log &
await backup_has 1
ferroctl put /app/meanwhile written
refuses --generation ferroctl undo --prefix /app/ --from file:///var/backups/ferrod --to-revision 8 --yes
agree '--generation 1' >shown
prints '3 to restore, 0 to revert, 1 to delete' cat shown

suite='cargo xtask e2e users kubernetes-backup'
elsewhere 'NAMESPACE=shop' "$suite"
elsewhere 'mv /etc/kubernetes/manifests/' "$suite"
elsewhere 'kubectl api-resources' "$suite"
elsewhere 'mv /etc/kubernetes/kube-' "$suite"
