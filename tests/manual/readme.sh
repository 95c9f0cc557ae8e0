#!/usr/bin/env bash
# Runs the first commands of a new user, with the programs that are built already.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s

cargo() {
  case $* in
    'run --release') ferrod ;;
    'run --release -p ferroctl -- '*) ferroctl "${@:6}" ;;
    *) fail "the stand-in for cargo does not know: $*" ;;
  esac
}

elsewhere 'cargo install' 'cargo xtask release-check cargo-install'
elsewhere 'cargo test' 'cargo xtask ci'

block 'cargo run --release' 2>log &
await ferroctl endpoint health
block 'put greeting' >output
prints $'OK\ngreeting\nhello\n{"health":"true"' cat output
prints '<title>' curl --fail --silent http://localhost:2379/dashboard
test -d default.etcd/member
