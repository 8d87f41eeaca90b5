#!/bin/sh
# Starts the first available agent version: trial, current, previous, or the one in the image. An update writes version
# folder names to the files "current", "previous" and "trial.N", where N is the number of starts that the new version
# has left. The count is part of the file name because a rename is atomic, even on a full disk.
versions=/var/lib/muster/versions
baked=/usr/lib/muster/muster-agent
limit=900
grace=100
step=2
# A cloud agent replaces a machine that is silent for 10 minutes. So there, a version that hangs gets one short start.
launched=/etc/muster/launch
[ ! -e "$launched" ] || limit=$((240 * ${MUSTER_TIMEOUT_FACTOR:-1}))

# choose FILE: sets $program to the version named in FILE, and fails if that version is missing.
choose() {
  [ -f "$versions/$1" ] && [ -r "$versions/$1" ] || return 1
  MUSTER_RUNS=
  read -r MUSTER_RUNS <"$versions/$1"
  case $MUSTER_RUNS in '' | .* | *[!0-9A-Za-z.+-]*) return 1 ;; esac
  program=$versions/$MUSTER_RUNS/muster-agent
  [ -f "$program" ] && [ -s "$program" ] && [ -x "$program" ]
}

# still_runs: succeeds if this PID is still this script or the program that it exec'd. PIDs can be reused.
still_runs() {
  command=
  read -r command <"/proc/$$/cmdline"
  case $command in *"$program"* | *"$0"*) ;; *) return 1 ;; esac
}

# lasts SECONDS FILE: succeeds if FILE exists and the process runs for that long. Polls often, so that a watchdog with
# nothing left to watch does not linger in the service.
lasts() {
  time=$1
  while [ "$time" -gt 0 ]; do
    sleep "$step"
    [ -f "$2" ] || return 1
    still_runs || return 1
    time=$((time - step))
  done
}

# Watchdog: kills a trial version that is not confirmed in time. systemd then restarts this script.
watch_over() {
  (
    (
      lasts "$limit" "$versions/$1" || exit
      [ ! -e "$launched" ] || mv -f "$versions/$1" "$versions/trial.0"
      kill $$ && lasts "$grace" "$program" && kill -9 $$
    ) </dev/null >/dev/null 2>&1 &
  )
}

export MUSTER_RUNS
# Only the service runs a trial version. Interactive commands use the confirmed one.
if [ "${1-}" = run ] && [ -n "${NOTIFY_SOCKET-}" ]; then
  for left in 2 1 0; do
    trial=$versions/trial.$((left + 1))
    [ -f "$trial" ] || continue
    if mv -f "$trial" "$versions/trial.$left" && choose "trial.$left"; then
      watch_over "trial.$left"
      exec "$program" "$@"
    fi
    break
  done
fi
if choose current || choose previous; then exec "$program" "$@"; fi
MUSTER_RUNS=baked
exec "$baked" "$@"
