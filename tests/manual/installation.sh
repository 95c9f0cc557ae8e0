#!/usr/bin/env bash
# Serves a first put, and installs and starts the service of an installation from source.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s

elsewhere 'cargo install' 'cargo xtask release-check cargo-install'
elsewhere 'apt install' 'cargo xtask release-check packages'
elsewhere 'docker load' 'the page says that it was never run'

block ferrod 2>log &
await ferroctl endpoint health
block 'ferroctl get greeting' >output
prints $'OK\ngreeting\nhello\n{"health":"true"' cat output
test -d default.etcd/member
stop_all

# What `cargo install` leaves behind, without copying large programs.
mkdir -p ~/.cargo/bin
for program in ferrod ferroctl; do
  printf '#!/bin/sh\nexec "%s" "$@"\n' "$(command -v "$program")" >~/.cargo/bin/"$program"
done
# The namespace has only one user id, so the new user shares it with root.
useradd() {
  for file in passwd group; do
    { echo "${*: -1}:x:0:$([[ $file == group ]] || echo 0::/:)" && cat "/etc/$file"; } >"$SCRATCH/$file"
    mount --bind "$SCRATCH/$file" "/etc/$file"
  done
}
mkdir -p /etc/systemd
mount -t tmpfs tmpfs /etc/systemd
mkdir /etc/systemd/system
ln -s "$REPOSITORY/deploy" deploy
block 'useradd'
prints 'ExecStart=/usr/local/bin/ferrod' cat /etc/systemd/system/ferrod.service
block 'systemctl enable'
prints OK /usr/local/bin/ferroctl put greeting hello
test -d /var/lib/ferrod/member
