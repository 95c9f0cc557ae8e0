#!/usr/bin/env bash
# Sets up three members with TLS, adds a fourth, moves the leader, removes a member and replaces one.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=tests/manual/three-members.sh
source "$REPOSITORY/tests/manual/three-members.sh"

has_greeting() { [[ $(at "$1" get greeting --consistency=s --print-value-only) == hello ]]; }
leads() { [[ $(at "$1" endpoint status | cut -d, -f9) == ' true' ]]; }
has_voters() { [[ $(at 1 member list | grep ', started,.*false$' | cut -d, -f3 | sort | xargs) == "$*" ]]; }

lists_learner() {
  local host
  for host; do prints unstarted at "$host" member list; done
}

# answers_probe ERROR HOST...: tries to add an address that is taken, which changes nothing. Members
# check the health of the cluster first, so the error tells whether they would accept a new member.
answers_probe() {
  local host
  for host in "${@:2}"; do
    [[ $(at "$host" member add probe --learner --peer-urls=https://10.0.0.1:2380 2>&1) == *"$1"* ]] || return
  done
}

# shellcheck disable=SC2119 # It needs no further settings.
set_up_cluster
for host in 1 2 3; do await has_greeting "$host"; done
has_voters m1 m2 m3

# Each port requires a certificate from its own CA.
ask() { curl --silent --show-error --fail "$@"; }
admin=(--cert /etc/ferrod/client.pem --key /etc/ferrod/client-key.pem)
prints true ask --cacert /etc/ferrod/ca.pem "${admin[@]}" https://10.0.0.1:2379/health
refuses 'curl:' ask --cacert /etc/ferrod/ca.pem https://10.0.0.1:2379/health
refuses 'curl:' ask --cacert /etc/ferrod/peer-ca.pem "${admin[@]}" https://10.0.0.1:2380/version
await grep 'rejected connection on peer endpoint' "$MACHINE/journal"

# With a longer log, the last acknowledgement of a learner does not decide whether it is in sync.
for number in {1..20}; do at 1 put "key$number" value >/dev/null; done

machine 9
block 'provision m4' 2>/dev/null
on 1
await answers_probe 'Peer URLs already exists' 1 2 3
block 'member add m4' >added
prints 'm4=https://10.0.0.4:2380' grep ETCD_INITIAL_CLUSTER= added
refuses 'too many learner members in cluster' at 1 member add m5 --learner --peer-urls=https://10.0.0.5:2380
refuses 'in sync with leader' at 1 member promote "$(at 1 member list | grep unstarted | cut -d, -f1)"
lists_learner 1 2 3
on 4
block 'NAME=m4'
block 'ETCD_NAME='
block 'systemctl enable --now ferrod'
await has_greeting 4
on 1
block 'member list --write-out=table'
has_voters m1 m2 m3 m4
elsewhere 'helm upgrade' 'the page says that it was never run'

block 'move-leader'
await leads 2

block "member remove \"\$ID\""
has_voters m1 m2 m3
on 4
await test ! -e "/proc/$(<"$MACHINE/pid")"
block 'systemctl disable'

on 3
lost=$(at 1 member list | grep ', m3,')
kill -KILL "$(<"$MACHINE/pid")"
on 1
await answers_probe 'unhealthy cluster' 1 2
block 'member add m3'
lists_learner 1 2
on 3
block 'rm -rf'
await has_greeting 3
refuses 'not supported for learner' at 3 member list
on 1
block '2379" member promote'
has_voters m1 m2 m3
[[ $(at 1 member list) != *"$lost"* ]] || fail 'm3 has kept its id'
