#!/usr/bin/env bash
# Serves clients and peers over TLS, and replaces a certificate without a restart.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

# issue NAME OPTIONS...: makes NAME.pem and NAME-key.pem, with the common name NAME.
issue() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj "/CN=$1" \
    -keyout "$1-key.pem" -out "$1.pem" "${@:2}" 2>/dev/null
}

# leaf NAME CA: the same for a certificate that CA signs, valid for the members' addresses.
leaf() {
  issue "$1" -CA "$2.pem" -CAkey "$2-key.pem" -addext basicConstraints=CA:FALSE \
    -addext extendedKeyUsage=serverAuth,clientAuth \
    -addext subjectAltName=IP:10.0.0.1,IP:10.0.0.2,IP:10.0.0.3
}

issue ca
issue peer-ca
leaf server ca
leaf renewed ca
leaf client ca
leaf peer peer-ca
https=(curl -sS --cacert ca.pem https://10.0.0.1:2379/health)
client=(--cert client.pem --key client-key.pem)

block '--cert-file=server.pem' 2>server.log &
await "${https[@]}" --fail "${client[@]}"
block 'endpoint health' >health 2>&1
prints 'is healthy' cat health
# What curl says depends on when it notices the refusal, so the reason comes from the log.
refuses curl: "${https[@]}"
await grep "rejected connection on client endpoint.*didn't provide a certificate" server.log
refuses curl: "${https[@]}" --cert peer.pem --key peer-key.pem

mv renewed.pem server.pem
mv renewed-key.pem server-key.pem
prints 'CN=renewed' "${https[@]}" --verbose "${client[@]}"
stop_all

# Two of the three members are a majority.
block '--peer-cert-file=peer.pem' 2>m1.log &
ferrod --name=m2 --listen-peer-urls=https://10.0.0.2:2380 --initial-advertise-peer-urls=https://10.0.0.2:2380 \
  --initial-cluster=m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380,m3=https://10.0.0.3:2380 \
  --listen-client-urls=http://10.0.0.2:2379 --advertise-client-urls=http://10.0.0.2:2379 \
  --peer-cert-file=peer.pem --peer-key-file=peer-key.pem \
  --peer-client-cert-auth --peer-trusted-ca-file=peer-ca.pem 2>m2.log &
await curl -fsS http://127.0.0.1:2379/health
await curl -fsS http://10.0.0.2:2379/health
curl -sS --cacert peer-ca.pem --cert peer.pem --key peer-key.pem https://10.0.0.1:2380/version
refuses curl: curl -sS --cacert peer-ca.pem "${client[@]}" https://10.0.0.1:2380/version
