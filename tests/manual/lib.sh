# shellcheck shell=bash
# Runs the commands of a page of the manual exactly as they are printed.
#
# `NAME.sh` tests `docs/NAME.md`. It sources this file, and then calls `block` for each block of
# commands on the page, with its own preparations and checks in between. It fails if a command
# fails, or if a block is left over. `ferrod` and `ferroctl` must be in the search path.
#
# The script runs in namespaces of its own. It has the addresses 127.0.0.0/8 and 10.0.0.1 to
# 10.0.0.9 with all their ports, and no others. What it writes to /etc, /var and /usr/local is
# thrown away, and its processes end with it.

set -euo pipefail

if [[ -z ${SCRATCH:-} ]]; then
  SCRATCH=$(mktemp -d)
  trap 'rm -rf "$SCRATCH"' EXIT
  SCRATCH=$SCRATCH unshare --user --map-root-user --net --mount --pid --mount-proc --kill-child \
    bash "$(realpath "$0")"
  exit
fi

REPOSITORY=$(realpath "$(dirname "$0")/../..")
PAGE=$REPOSITORY/docs/$(basename "$0" .sh).md
[[ $(basename "$0") != readme.sh ]] || PAGE=$REPOSITORY/README.md
[[ $(basename "$0") != drill.sh ]] || PAGE=$REPOSITORY/docs/clusters.md

fail() {
  echo "${PAGE#"$REPOSITORY"/}: $*" >&2
  exit 1
}

# split_page PAGE FOLDER: writes each block of commands to a file. `block` takes those of another page
# while BLOCKS names their folder.
split_page() {
  mkdir "$2"
  awk -v prefix="$2/$(basename "$1" .md)-" '
    /^ *```/ { file = /```sh$/ ? prefix NR : ""; next }
    file { print > file }' "$1"
}

# Prints the file of the one block that contains a text, or else of the one that is only this text.
find_block() {
  local found file
  found=$(grep -rlF -- "$1" "${BLOCKS:-$SCRATCH/blocks}") || fail "no block contains: $1"
  for file in $found; do
    [[ $(<"$file") != "$1" ]] || found=$file
  done
  [[ -f $found ]] || fail "several blocks contain: $1"
  touch "$SCRATCH/used/$(basename "$found")"
  echo "$found"
}

# block TEXT: runs the block that contains TEXT, in this shell. Call it as a plain command, also
# with `&` or `>FILE`: inside of `if`, `||` or `$(...)`, the shell would ignore failed commands.
block() {
  local file
  file=$(find_block "$1")
  # shellcheck source=/dev/null
  source "$file"
}

# elsewhere TEXT WHERE: the block is run by another test, or the page says that it was never run.
elsewhere() {
  find_block "$1" >/dev/null
  echo "not run here: $1 ($2)"
}

# prints TEXT COMMAND...: the command succeeds, and its output contains TEXT.
prints() {
  local output
  output=$("${@:2}" 2>&1) || fail "${*:2} failed: $output"
  [[ $output == *"$1"* ]] || fail "${*:2} does not print $1: $output"
}

# refuses TEXT COMMAND...: the command fails, and its output contains TEXT.
refuses() {
  local output
  if output=$("${@:2}" 2>&1); then fail "${*:2} succeeds: $output"; fi
  [[ $output == *"$1"* ]] || fail "${*:2} does not print $1: $output"
}

# await COMMAND...: waits up to a minute for a state that the command observes, such as a member
# that listens.
await() {
  local deadline=$((SECONDS + 60))
  until "$@" >"$SCRATCH/awaited" 2>&1; do
    ((SECONDS < deadline)) || fail "$* still fails: $(<"$SCRATCH/awaited")"
    sleep 0.1
  done
}

# Ends all other processes of the namespace with SIGTERM, and waits for them.
stop_all() {
  kill -TERM -1 2>/dev/null || true
  wait
  while kill -0 -1 2>/dev/null; do sleep 0.05; done
}

# machine N: continues on the machine 10.0.0.N. Each machine has its own home, /etc/default,
# /etc/ferrod and /var/lib/ferrod, and its own service for `systemctl`. The shell is shared.
machine() {
  local folder
  for folder in /etc/default /etc/ferrod /var/lib/ferrod; do
    [[ -z ${MACHINE:-} ]] || umount "$folder"
    mkdir -p "$folder" "$SCRATCH/machines/$1"{"$folder",/home}
    mount --bind "$SCRATCH/machines/$1$folder" "$folder"
  done
  MACHINE=$SCRATCH/machines/$1
  HOME=$MACHINE/home
  cd "$HOME"
}

# Stands in for systemd with deploy/ferrod.service: `enable --now`, `start`, `restart`, `stop` and
# `disable --now`, with or without `--no-block`. The service runs /usr/local/bin/ferrod if that
# exists. Its log and its process id are in $MACHINE/journal and $MACHINE/pid.
systemctl() {
  local service=${MACHINE:-$SCRATCH}
  case ${*/--no-block/} in
    'stop ferrod' | 'disable --now ferrod') stop_service "$service" ;;
    'restart '*ferrod) stop_service "$service" && start_service "$service" "$@" ;;
    'start '*ferrod | 'enable --now '*ferrod) start_service "$service" "$@" ;;
    *) fail "the stand-in for systemctl does not know: $*" ;;
  esac
}

stop_service() {
  local pid
  [[ -e $1/pid ]] || return 0
  pid=$(<"$1/pid")
  rm "$1/pid"
  kill "$pid" 2>/dev/null || true
  await test ! -e "/proc/$pid"
}

# The member gets a mount namespace of its own, so it keeps the files of its machine.
start_service() {
  [[ ! -e $1/pid ]] || return 0
  unshare --mount python3 -I - "$@" <<'PYTHON' || fail "the service does not start: $(tail "$1/journal")"
import os, shutil, socket, subprocess, sys, time

service, waits = sys.argv[1], "--no-block" not in sys.argv
settings = {
    "PATH": os.environ["PATH"],
    "ETCD_DATA_DIR": "/var/lib/ferrod",
    # All addresses are local here. A member must still call from the one in its certificate.
    "ETCD_FEATURE_GATES": "SetMemberLocalAddr=true",
    # The leader must survive a busy test machine.
    "ETCD_ELECTION_TIMEOUT": "3000",
}
if os.path.exists("/etc/default/ferrod"):
    lines = open("/etc/default/ferrod").read().splitlines()
    settings.update(line.split("=", 1) for line in lines if line and line[0] != "#")
notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
if waits:
    settings["NOTIFY_SOCKET"] = f"{service}/notify.{os.getpid()}"
    notices.bind(settings["NOTIFY_SOCKET"])
program = shutil.which("/usr/local/bin/ferrod") or "ferrod"
journal = open(f"{service}/journal", "a")
member = subprocess.Popen(program, env=settings, cwd="/", stdout=journal, stderr=journal)
with open(f"{service}/pid", "w") as file:
    print(member.pid, file=file)
notices.settimeout(0.1)
deadline = time.monotonic() + 60
while waits:
    try:
        waits = b"READY=1" not in notices.recv(4096)
    except socket.timeout:
        if member.poll() is not None or time.monotonic() > deadline:
            sys.exit(1)
PYTHON
}

finish() {
  local status=$? file
  ((status == 0)) || exit "$status"
  for file in "$SCRATCH"/blocks/*; do
    [[ -e $SCRATCH/used/$(basename "$file") ]] || fail "no test runs: $(<"$file")"
  done
}

# `stop_all` and the mounts below must never reach the machine.
(($$ == 1)) || fail "unset SCRATCH: this is not a namespace of the test"

ip link set lo up
for host in {1..9}; do ip address add "10.0.0.$host/32" dev lo; done
layers=$SCRATCH/layers
mkdir "$layers"
mount -t tmpfs tmpfs "$layers"
# A folder that is in the upper layer belongs to us, even if we are not the machine's root.
mkdir -p "$layers"/upper/{etc/default,var/{lib,log,backups},usr/local/bin}
for folder in /etc /var /usr/local; do
  mkdir -p "$layers/work$folder"
  mount -t overlay overlay "$folder" \
    -o "userxattr,lowerdir=$folder,upperdir=$layers/upper$folder,workdir=$layers/work$folder"
done
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
mkdir "$SCRATCH/used" "$SCRATCH/home"
export HOME=$SCRATCH/home
cd "$HOME"
split_page "$PAGE" "$SCRATCH/blocks"
trap finish EXIT
