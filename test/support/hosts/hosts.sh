#!/bin/bash
# Hosts with systemd and addresses of their own, 10.0.0.1 and on: hosts.sh ROOT FOLDER CGROUP NAME... Runs in namespaces of its own,
# and everything ends with it. Each host keeps its own changes to ROOT in memory, and boots again whenever its systemd ends.
# FOLDER/NAME is that host's /run/postgresql.
set -eu
umask 022
root=$1 folder=$2 group=$3
shift 3

# The kernel is shared with this machine, so a host may not change its settings, modules or clock.
boot='
set -e
cd "$1"
echo "$3" >etc/hostname
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
for place in run tmp dev; do mount -t tmpfs -o mode=755 tmpfs $place; done
chmod 1777 tmp
for node in null zero full random urandom tty; do touch dev/$node; mount --bind /dev/$node dev/$node; done
mkdir dev/pts dev/shm run/postgresql run/old
mount -t devpts -o newinstance,ptmxmode=0666,mode=620 devpts dev/pts
mount -t tmpfs tmpfs dev/shm
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
find "$2" -mindepth 1 -delete
mount --bind "$2" run/postgresql
pivot_root . run/old
umount -l run/old
exec env -i container=lab PATH=/usr/sbin:/usr/bin:/sbin:/bin \
  setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-syslog,-mknod,-audit_control,-audit_read \
  /lib/systemd/systemd --log-target=console'

# overlay LOWER TARGET
overlay() {
  local layer
  layer=$(mktemp -d /run/hosts/layer-XXXXXX)
  mkdir -p "$layer/changes" "$layer/work" "$2"
  mount -t overlay -o "lowerdir=$1,upperdir=$layer/changes,workdir=$layer/work" overlay "$2"
}

# This machine's packages, without its data, services and clusters.
borrow_packages() (
  mkdir -p "$1"
  mount --bind "$1" "$1"
  cd "$1"
  for path in usr etc var/lib/dpkg; do overlay "/$path" "$1/$path"; done
  for link in /bin /sbin /lib /lib64; do [ ! -L $link ] || cp -P $link .; done
  mount -t tmpfs -o mode=755 tmpfs usr/local
  mkdir -p proc sys run tmp dev root var/{log,lib/apt/lists/partial,cache/apt/archives/partial}
  install -d -o postgres -g postgres var/lib/postgresql
  rm -rf etc/{systemd/system/*,postgresql/*,slotkeeper,rc?.d,rc.local,fstab,crypttab,resolv.conf,machine-id} usr/sbin/policy-rc.d
  echo '127.0.0.1 localhost' >etc/hosts
  systemd-machine-id-setup --root=. 2>/dev/null
  systemctl --quiet --root=. mask getty.target
  systemctl --quiet --root=. enable postgresql.service
)

mount --make-rprivate /
mount -t tmpfs tmpfs /run
mkdir /run/netns /run/hosts
mount -t tmpfs -o size=6g,mode=755 tmpfs /run/hosts
ip link set lo up
ip link add lan type bridge
ip link set lan up
number=0
for name in "$@"; do
  number=$((number + 1))
  place=/run/hosts/$name
  if [ "$root" = / ]; then borrow_packages "$place"; else overlay "$root" "$place"; fi
  mkdir "$folder/$name"
  ip netns add "$name"
  ip link add name "$name" master lan type veth peer name eth0 netns "$name"
  ip link set dev "$name" up
  ip -n "$name" link set lo up
  ip -n "$name" address add "10.0.0.$number/24" dev eth0
  ip -n "$name" link set eth0 up
  while sleep 0.2; do
    (
      echo "$BASHPID" >"$(mktemp -d "$group/$name-XXXXXX")/cgroup.procs"
      exec nsenter --net="/run/netns/$name" unshare --fork --pid --kill-child --mount --uts --ipc --cgroup \
        sh -c "$boot" boot "$place" "$folder/$name" "$name"
    ) || true
  done </dev/null &
done
wait
