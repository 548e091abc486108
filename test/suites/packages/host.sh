#!/bin/sh
# What somebody types on a Debian that has PostgreSQL, from the first installation to the last trace. Runs in that root, with
# processes and a network of its own. $1: the package as it was before, $2: the new one, $3: Consul's binary.
set -eu
step() { echo "== $*"; }
until_true() { # waits for a condition; the caller ends what takes too long
  until "$@" >/dev/null 2>&1; do sleep 0.2; done
}

step install
dpkg --install "$1"
man_page=/usr/share/man/man1/slotkeeper.1.gz
gzip --test "$man_page"
slotkeeper --get-yargs-completions slotkeeper sl | grep --quiet '^slots'
! slotkeeper doctor || exit 1

step a server as the distribution sets it up, and Consul
major=$(ls /usr/lib/postgresql)
# debootstrap leaves that to us.
test -d "/etc/postgresql/$major/main" || pg_createcluster "$major" main
pg_conftool "$major" main set wal_level logical
pg_ctlcluster "$major" main start
"$3" agent -dev -log-level=err &
until_true "$3" kv put ready yes

step slotkeeper init
slotkeeper init --yes --scope shop
test "$(stat --format '%U:%G %a' /etc/slotkeeper/slotkeeper.yml)" = 'root:postgres 640'
runuser --user postgres -- slotkeeper agent &
until_true sh -c 'slotkeeper list | grep Leader'
slotkeeper edit-config --force --set slots.orders.type=logical \
  --set slots.orders.database=postgres --set slots.orders.plugin=pgoutput
until_true sh -c 'slotkeeper slots | grep "orders.*primary"'
slotkeeper slots

step upgrade
configuration=$(cat /etc/slotkeeper/slotkeeper.yml)
postmaster=$(head -1 "/var/lib/postgresql/$major/main/postmaster.pid")
dpkg --install "$2"
test "$configuration" = "$(cat /etc/slotkeeper/slotkeeper.yml)"
# As the package does it where systemd runs.
agent=$(pgrep --full 'dist/bin.js agent')
consul=$3
session_of() { "$consul" kv get -detailed "service/shop/$1" | awk '$1 == "Session" && $2 != "-" { print $2 }'; }
former=$(session_of leader)
kill -USR2 "$agent"
until_true test ! -e "/proc/$agent"
runuser --user postgres -- slotkeeper agent &
# The keys of the former agent stay until the new one takes them over.
has_taken_over() {
  session=$(session_of leader)
  test -n "$session" && test "$session" != "$former" && test "$session" = "$(session_of "members/$(uname -n)")"
}
until_true has_taken_over
test "$postmaster" = "$(head -1 "/var/lib/postgresql/$major/main/postmaster.pid")"
slotkeeper doctor

step remove
pkill --full 'dist/bin.js agent'
dpkg --remove slotkeeper
test -f /etc/slotkeeper/slotkeeper.yml
dpkg --purge slotkeeper
for path in /etc/slotkeeper /usr/lib/slotkeeper /usr/bin/slotkeeper "$man_page"; do
  test ! -e "$path" || { echo "$path is left"; exit 1; }
done
runuser --user postgres -- psql --command 'select slot_name from pg_replication_slots'
step done
