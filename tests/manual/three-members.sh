# shellcheck shell=bash
# The cluster of docs/clusters.md, for each page that needs it. Source this after lib.sh.

export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s

# The namespace has only one user id, so the user of the service shares it with root.
{ echo 'ferrod:x:0:0::/:' && cat /etc/passwd; } >"$SCRATCH/passwd"
mount --bind "$SCRATCH/passwd" /etc/passwd

# scp -r FOLDER root@10.0.0.N:
scp() {
  local host=${3%:}
  mkdir -p "$SCRATCH/machines/${host##*.}/home"
  cp -r "$2" "$SCRATCH/machines/${host##*.}/home"
}

# Continues in the shell of a member, which has the variables of the page.
on() {
  machine "$1"
  block 'NAME=m1 ADDRESS='
  # shellcheck disable=SC2034 # The blocks read them.
  NAME=m$1 ADDRESS=10.0.0.$1
}

at() { ferroctl --endpoints="https://10.0.0.$1:2379" "${@:2}"; }

# lose HOST...: kills these members, and deletes their data.
lose() {
  local host
  for host; do kill -KILL "$(<"$SCRATCH/machines/$host/pid")"; done
  for host; do
    on "$host"
    systemctl stop ferrod
    rm -r /var/lib/ferrod/member
  done
  on 1
}

# configure HOST [SETTING...]: steps 2 and 3, with more lines in /etc/default/ferrod.
configure() {
  on "$1"
  block 'ETCD_NAME='
  printf '%s\n' "${@:2}" >>/etc/default/ferrod
}

# set_up_cluster [SETTING...]: follows the four steps, without a members file.
set_up_cluster() {
  local host
  machine 9
  block 'for ca in' 2>/dev/null
  for host in 1 2 3; do
    configure "$host" "$@"
    block 'ETCD_INITIAL_CLUSTER='
    block '--no-block'
  done
  on 1
  await ferroctl --endpoints="$ENDPOINTS" endpoint health
  block 'put greeting'
}
