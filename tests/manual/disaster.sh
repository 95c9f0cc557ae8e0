#!/usr/bin/env bash
# Restores the cluster of clusters.md three times in a row: from the bucket after it has restarted empty,
# from the bucket to an earlier revision, and from a file. With ROUNDS=2 it does each twice, forces a new cluster, and
# repeats the restores with a members file.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=tests/manual/three-members.sh
source "$REPOSITORY/tests/manual/three-members.sh"

elsewhere 'recover --endpoints' clusters.sh
elsewhere 'recover --lost' clusters.sh
elsewhere 'restored-' clusters.sh

restore="\$MOMENT --data-dir"
url=$BACKUP_URL
sed -i "s|s3://backups/ferrod|$url|" "$(find_block 'BUCKET=')"

# on_each TEXT [FLAGS]: runs a block on all machines, with this choice of the moment.
on_each() {
  local host
  for host in 1 2 3; do
    on "$host"
    MOMENT=${2:-}
    block "$1"
  done
  on 1
}

contents() { at "$1" get '' --prefix --write-out=json | jq .kvs && at "$1" lease list && at "$1" role list; }

start() {
  on_each '--no-block'
  await ferroctl --endpoints="$ENDPOINTS" endpoint health
}

# Step 4. The cluster must keep its id, have the expected contents, and be beyond this revision.
comes_back() {
  local host
  start
  block 'endpoint hashkv'
  for host in 1 2 3; do diff <(echo "$expected") <(contents "$host"); done
  [[ $(field ClusterID) == "$id" ]] || fail 'the cluster has another id'
  (($(field Revision) > $1)) || fail 'the revision was not raised'
  at 1 put "after $1" value
  await is_shipped
}

# Step 5. The backup must go on, with nothing left to choose.
clean_up() {
  confirm_restore
  prints ": $(at 1 get '' --prefix --write-out=json | jq .count) keys" cat verified
  on_each 'rm -rf'
}

split_page "$REPOSITORY/docs/clusters.md" "$SCRATCH/clusters"
BLOCKS=$SCRATCH/clusters set_up_cluster "ETCD_BACKUP_URL=$url"
at 1 role add reader
at 1 put leased value --lease="$(at 1 lease grant 3600 | cut -d' ' -f2)"
at 1 put order paid
await is_shipped
id=$(field ClusterID)
start_standby

# All volumes are lost, and a supervisor starts the members again.
after_an_empty_start() {
  local good generation
  good=$(field Revision) expected=$(contents 1)
  generation=$(ferroctl backup list "$url" --write-out=json | jq '.windows[-1].generation')
  lose 1 2 3
  start
  at 1 put meanwhile "written after $generation"
  await is_shipped
  on_each 'systemctl stop'
  block 'backup list'
  refuses "--generation $generation" block "verify \"\$BUCKET\" \$MOMENT"
  refuses 'choose one' ferroctl backup restore "$url" --data-dir=unchosen
  MOMENT="--generation $generation"
  block "verify \"\$BUCKET\" \$MOMENT" >verified
  prints "revision $good at" cat verified
  on_each "$restore" "$MOMENT"
  comes_back $((good + 999999999))
  clean_up
  at 1 undo meanwhile --from "$url" --generation $((generation + 1)) --to-revision 2 --yes
  prints "written after $generation" at 1 get meanwhile
  await is_shipped
}

# The data are wrong, and a majority is lost.
to_a_revision() {
  local good
  good=$(field Revision) expected=$(contents 1)
  at 1 del '' --prefix
  await is_shipped
  lose 2 3
  on_each 'systemctl stop'
  block 'backup list'
  on_each "$restore" "--to-revision $good"
  comes_back $((good + 999999999))
  clean_up
}

from_a_file() {
  local good
  good=$(field Revision) expected=$(contents 1)
  lose 2 3
  block 'snapshot save'
  block 'snapshot status'
  on_each 'sha256sum'
  on_each 'systemctl stop'
  on_each 'snapshot restore'
  comes_back $((good + 999999999))
  clean_up
}

# The others are then added by hand, as clusters.md says.
by_force() {
  local host
  lose 2 3
  echo ETCD_FORCE_NEW_CLUSTER=true >>/etc/default/ferrod
  systemctl restart ferrod
  at 1 put forced yes
  await is_shipped
  sed -i /FORCE/d /etc/default/ferrod
  systemctl restart ferrod
  for host in 2 3; do
    on "$host"
    await at 1 member add "$NAME" --learner --peer-urls="https://$ADDRESS:2380"
    grep ^ETCD_ "$SCRATCH/awaited" | tr -d '"' >>/etc/default/ferrod
    systemctl start ferrod
    await at 1 member promote "$(at 1 member list | grep "$ADDRESS" | cut -d, -f1)"
  done
  on 1
  clean_up
}

repeat after_an_empty_start to_a_revision from_a_file
((${ROUNDS:-1} > 1)) || exit 0
repeat by_force
for host in 3 2 1; do
  BLOCKS=$SCRATCH/clusters configure "$host" "ETCD_BACKUP_URL=$url"
  systemctl restart ferrod
done
on 1
repeat to_a_revision from_a_file
