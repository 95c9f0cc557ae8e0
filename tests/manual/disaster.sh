#!/usr/bin/env bash
# Restores the cluster of clusters.md three times in a row: from the bucket after it has restarted empty,
# from the bucket to an earlier revision, and from a file.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=tests/manual/three-members.sh
source "$REPOSITORY/tests/manual/three-members.sh"

elsewhere 'recover --endpoints' clusters.sh
elsewhere 'recover --lost' clusters.sh
elsewhere 'restored-' clusters.sh

restore="\$MOMENT --data-dir"
url=file:///var/backups/bucket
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

field() { at 1 get greeting --write-out=fields | sed -n "s/^\"$1\" : //p"; }
is_shipped() { ferroctl backup list "$url" | grep "to revision $(field Revision) at"; }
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
  block "ferroctl backup verify \"\$BUCKET\"" >verified
  prints "revision $(field Revision) at" cat verified
  prints ": $(at 1 get '' --prefix --write-out=json | jq .count) keys" cat verified
  on_each 'rm -rf'
}

split_page "$REPOSITORY/docs/clusters.md" "$SCRATCH/clusters"
BLOCKS=$SCRATCH/clusters set_up_cluster "ETCD_BACKUP_URL=$url"
at 1 role add reader
at 1 put leased value --lease="$(at 1 lease grant 3600 | cut -d' ' -f2)"
at 1 put order paid
await is_shipped
id=$(field ClusterID) expected=$(contents 1)

# All volumes are lost, and a supervisor starts the members again.
lose 1 2 3
start
at 1 put meanwhile written
await is_shipped
on_each 'systemctl stop'
block 'backup list'
refuses '--generation 1' block "verify \"\$BUCKET\" \$MOMENT"
refuses 'choose one' ferroctl backup restore "$url" --data-dir=unchosen
MOMENT='--generation 1'
block "verify \"\$BUCKET\" \$MOMENT" >verified
prints ': 3 keys' cat verified
on_each "$restore" "$MOMENT"
comes_back 1000000000
clean_up
at 1 undo meanwhile --from "$url" --generation 2 --to-revision 2 --yes
prints written at 1 get meanwhile

# The data are wrong, and a majority is lost.
good=$(field Revision) expected=$(contents 1)
at 1 del '' --prefix
await is_shipped
lose 2 3
on_each 'systemctl stop'
block 'backup list'
on_each "$restore" "--to-revision $good"
comes_back 2000000000
clean_up

on 1
expected=$(contents 1)
lose 2 3
block 'snapshot save'
block 'snapshot status'
on_each 'sha256sum'
on_each 'systemctl stop'
on_each 'snapshot restore'
comes_back 3000000000
block 'backup retire'
clean_up
