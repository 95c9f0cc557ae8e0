#!/usr/bin/env bash
# Checks the health pages, a span at a stand-in for a collector, and the records of the audit log.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s

# Accepts HTTP/2 connections with an empty SETTINGS frame, and saves what arrives.
python3 -c '
import socket
listener = socket.create_server(("127.0.0.1", 4317))
with open("spans", "wb", buffering=0) as spans:
    while True:
        connection = listener.accept()[0]
        connection.sendall(bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))
        while data := connection.recv(65536):
            spans.write(data)
' &
await test -e spans
block '--enable-distributed-tracing' 2>log &
await ferroctl endpoint health

block '/readyz' >output
prints '"health":"true"' cat output
prints '[+]linearizable_read ok' cat output
prints ok curl --silent --fail http://localhost:2379/livez
prints etcd_server_has_leader curl --silent --fail http://localhost:2379/metrics

# A gRPC call for the key `a`, which its client wants traced. The id of the trace is "0123456789abcdef".
printf '\0\0\0\0\3\n\1a' | curl --silent --fail --http2-prior-knowledge --data-binary @- --output /dev/null \
  --header 'content-type: application/grpc' --header 'traceparent: 00-30313233343536373839616263646566-0102030405060708-01' \
  http://127.0.0.1:2379/etcdserverpb.KV/Range
await grep 0123456789abcdef spans
await grep etcdserverpb.KV/Range spans
stop_all

# systemd creates this folder for the service.
mkdir /var/log/ferrod
block '--audit-log' 2>log &
await ferroctl endpoint health
ferroctl get greeting
ferroctl put greeting secret
await grep -F '"method":"/etcdserverpb.KV/Put","request":{"key":"greeting"},"code":"OK","revision":2' /var/log/ferrod/audit.log
if grep -E 'secret|KV/Range|"user"' /var/log/ferrod/audit.log; then fail 'the audit log has a value, a read or a user'; fi
