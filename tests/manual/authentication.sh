#!/usr/bin/env bash
# Enables authentication, checks what each user may do, and resets root's password with a certificate.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

# A loaded machine must not fail a command.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

# issue NAME OPTIONS...: makes NAME.pem and NAME-key.pem, with the common name NAME.
issue() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj "/CN=$1" \
    -keyout "$1-key.pem" -out "$1.pem" "${@:2}" 2>/dev/null
}

signed=(-CA ca.pem -CAkey ca-key.pem -addext basicConstraints=CA:FALSE)
issue ca
issue server "${signed[@]}" -addext subjectAltName=IP:10.0.0.1
issue billing "${signed[@]}"
issue root "${signed[@]}"
for command in 'user add root:PASSWORD' 'role list'; do
  # shellcheck disable=SC2086 # The command has several words.
  ETCDCTL_COMMAND_TIMEOUT=100ms refuses 'No answer from 127.0.0.1:2379' timeout 60 ferroctl $command
done
ferrod --listen-client-urls=http://127.0.0.1:2379,https://10.0.0.1:2379 \
  --advertise-client-urls=https://10.0.0.1:2379 --cert-file=server.pem --key-file=server-key.pem \
  --client-cert-auth --trusted-ca-file=ca.pem --bcrypt-cost=4 2>ferrod.log &
await curl -fsS http://127.0.0.1:2379/health
ferroctl put config/limits ten

block 'auth enable' <<<$'PASSWORD\nPASSWORD'
refuses 'user name is empty' ferroctl get config/limits
block 'auth status' <<<PASSWORD >status
prints 'Authentication Status: true' cat status

block 'role add orders' <<<$'secret\nsecret'
ETCDCTL_USER=shop:secret prints OK ferroctl put orders/1 book
ETCDCTL_USER=shop:secret prints ten ferroctl get config/limits
ETCDCTL_USER=shop:secret refuses 'permission denied' ferroctl put config/limits none
ETCDCTL_USER=shop:secret refuses 'permission denied' ferroctl get other
ETCDCTL_USER=shop:secret refuses 'permission denied' ferroctl compaction 2

block 'user add billing' >limits
prints $'config/limits\nten' cat limits
refuses 'permission denied' ferroctl --endpoints=https://10.0.0.1:2379 --cacert=ca.pem \
  --cert=billing.pem --key=billing-key.pem get other
prints 'user name is empty' curl -sS --cacert ca.pem --cert billing.pem --key billing-key.pem \
  https://10.0.0.1:2379/v3/kv/range -d "{\"key\": \"$(printf config/limits | base64)\"}"

block 'user passwd root' <<<$'new\nnew'
refuses 'authentication failed' ferroctl --user=root:PASSWORD auth status
ferroctl --user=root:new auth disable
prints shop ferroctl user list
