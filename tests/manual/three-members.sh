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

BACKUP_URL=file:///var/backups/bucket

# field NAME: of the response header, on the present machine.
field() { at "${ADDRESS##*.}" get greeting --write-out=fields | sed -n "s/^\"$1\" : //p"; }
own_id() { printf %x "$(field ClusterID)"; }
is_shipped() { ferroctl backup list "$BACKUP_URL" --cluster-id="$(own_id)" | tail -1 | grep "to revision $(field Revision) at"; }

start_standby() {
  ferroctl backup restore "$BACKUP_URL" --follow --data-dir="$SCRATCH/standby" &>"$SCRATCH/standby.log" &
  STANDBY=$!
  await grep 'Following from' "$SCRATCH/standby.log"
}

# Step 5 of disaster.md for each other history. Then the daily check and a failover must have the present state.
confirm_restore() {
  local GONE BUCKET=$BACKUP_URL
  await is_shipped
  # shellcheck disable=SC2034 # The block reads it.
  while read -r GONE; do block 'backup retire'; done < <(ferroctl backup list "$BUCKET" --write-out=json | jq -r --arg id "$(own_id)" '
    .windows | . - [map(select(.cluster == $id)) | last] | .[] | select(.state != "continued")
    | "--cluster-id \(.cluster) --generation \(.generation)"')
  block "ferroctl backup verify \"\$BUCKET\"" &>verified
  prints "Verified revision $(field Revision) at" head -1 verified
  kill "$STANDBY"
  wait "$STANDBY" || fail "the failover fails: $(<"$SCRATCH/standby.log")"
  prints "Restored revision $(field Revision) at" cat "$SCRATCH/standby.log"
  start_standby
}

# repeat RECIPE...: runs each $ROUNDS times in a row.
repeat() {
  local recipe
  for recipe; do
    for _ in $(seq "${ROUNDS:-1}"); do "$recipe"; done
  done
}
