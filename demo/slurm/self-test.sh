#!/bin/sh
# self-test.sh SITE ADDRESS: starts a head, and a worker at ADDRESS, and succeeds once they have run a task.
# It fails as soon as a daemon exits.
set -eu
site=$1
# shellcheck source=/dev/null
. "$site/settings"

start() {
  mkdir "$site/$1"
  cd "$site/$1"
  sh "${0%/*}/start-daemons.sh" "$site" "$@" || true
  kill $$
}

start head &
until [ -s "$site/$HEAD/slurmctld.pid" ] && scontrol ping 2>/dev/null | grep -q UP; do sleep 0.1; done
start worker "$2" test &
until sinfo --noheader | grep -q ' idle '; do sleep 0.1; done
env -i "PATH=$PATH" srun --chdir=/ /bin/true
