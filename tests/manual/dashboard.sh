#!/usr/bin/env bash
# Fetches the dashboard, and runs its counterparts for the terminal on ferrod and on etcd.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

for server in ferrod etcd; do
  "$server" --data-dir="$server.data" 2>"$server.log" &
  await curl -fsS http://127.0.0.1:2379/health
  [[ $server == etcd ]] || prints '<html' curl -fsSL http://localhost:2379/dashboard
  ferroctl put /registry/pods/web 1
  ferroctl put /registry/secrets/token 2

  block 'ferroctl doctor' >shown
  prints 'Examined 1 member: no problems' cat shown
  block 'ferroctl top' >shown
  prints 'localhost:2379' cat shown
  prints 'pods/' cat shown
  prints 'secrets/' cat shown
  stop_all
done
