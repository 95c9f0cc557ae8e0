#!/usr/bin/env bash
# Forms a cluster by discovery, reaches it through the gateway, and writes through the gRPC proxy.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

# member NUMBER: starts a further member as the page starts the first.
member() {
  ferrod --name="m$1" --initial-advertise-peer-urls="http://10.0.0.$1:2380" --listen-peer-urls="http://10.0.0.$1:2380" \
    --advertise-client-urls="http://10.0.0.$1:2379" --listen-client-urls="http://10.0.0.$1:2379" \
    --discovery-token=blue --discovery-endpoints=http://10.0.0.9:2379
}

# The members inherit these, so that a loaded machine does not make them give up.
export ETCD_DISCOVERY_DIAL_TIMEOUT=60s ETCD_DISCOVERY_REQUEST_TIMEOUT=60s
ferrod --name=service --listen-client-urls=http://10.0.0.9:2379 --advertise-client-urls=http://10.0.0.9:2379 2>service.log &
await curl -fsS http://10.0.0.9:2379/health
block '_config/size'
block '--discovery-token' 2>m1.log &
member 2 2>m2.log &
member 3 2>m3.log &
for number in 1 2 3; do await curl -fsS "http://10.0.0.$number:2379/health"; done
refuses 'discovery: cluster is full' member 4

block 'gateway start' 2>gateway.log &
await curl -fsS http://127.0.0.1:23790/health
block 'endpoint health'
# Three connections reach three members.
for _ in 1 2 3; do
  curl -fsS http://127.0.0.1:23790/v3/maintenance/status -d '{}' | grep -o '"member_id":"[0-9]*"'
done >reached
[[ $(sort -u reached | wc -l) == 3 ]] || fail "the gateway does not take turns: $(<reached)"
stop_all

# One member has both addresses, and its certificate is its own CA.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=server \
  -addext subjectAltName=IP:10.0.0.1,IP:10.0.0.2 -keyout key.pem -out ca.pem 2>/dev/null
ferrod --listen-client-urls=https://10.0.0.1:2379,https://10.0.0.2:2379 --advertise-client-urls=https://10.0.0.1:2379 \
  --cert-file=ca.pem --key-file=key.pem 2>ferrod.log &
await curl -fsS --cacert ca.pem https://10.0.0.1:2379/health
block 'grpc-proxy start' 2>proxy.log &
await curl -fsS http://127.0.0.1:23790/health
block 'put greeting'
prints hello ferroctl --endpoints=https://10.0.0.1:2379 --cacert=ca.pem get greeting
prints etcd_grpc_proxy_watchers_coalescing_total curl -fsS http://127.0.0.1:23790/proxy/metrics
refuses --cert-file ferrod grpc-proxy start --listen-addr=127.0.0.1:23791 --endpoints=10.0.0.1:2379 --trusted-ca-file=ca.pem
