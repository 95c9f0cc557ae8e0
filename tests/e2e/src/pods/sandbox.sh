# shellcheck shell=bash
# Builds a pod's root in the new namespaces of this process, and keeps them until its input ends.
# Arguments: the root, the host name, and then a source, a target and `ro` or `rw` for each mount.

set -euo pipefail
root=$1
hostname "$2"
shift 2

bind() {
  mkdir -p "$root${2%/*}"
  if [[ -d $1 ]]; then mkdir -p "$root$2"; else touch "$root$2"; fi
  mount --rbind "$1" "$root$2"
  [[ $3 == rw ]] || mount -o remount,bind,ro "$root$2"
}

mount --bind "$root" "$root"
mkdir -p "$root/tmp"
bind /dev /dev rw
bind /proc /proc rw
# Unlike those of the image, the programs of a test need libraries.
for folder in /lib /lib64 /usr/lib /usr/lib64; do
  [[ ! -d $folder ]] || bind "$folder" "$folder" ro
done
while (($#)); do
  bind "$1" "$2" "$3"
  shift 3
done
mount -o remount,bind,ro "$root"
echo ready
exec cat
