#!/usr/bin/env bash
# Starts the gateway while two of its three members are down, and calls the JSON API as etcd3gw does.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

ferrod --listen-client-urls=http://10.0.0.2:2379 --advertise-client-urls=http://10.0.0.2:2379 2>ferrod.log &
await curl -fsS http://10.0.0.2:2379/health
block 'gateway start' 2>gateway.log &
await grep -q ':5CEE 00000000:0000 0A' /proc/net/tcp # It listens on port 23790.

for _ in 1 2 3; do
  curl -fsS http://127.0.0.1:23790/v3/kv/put -d '{"key": "bG9jaw==", "value": "aGVsZA=="}'
done
prints '"Version" : 3' ferroctl --endpoints=10.0.0.2:2379 get lock --write-out=fields
