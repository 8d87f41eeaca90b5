#!/bin/sh
# Simulates a machine: runs its agent and the program that its context selects with PROGRAM=… in the environment.
# Killing the agent kills everything, like a power failure.
#
# A machine outlives its cloud agent, as a real one would. It must not outlive `npm start`, however that exits, so it
# also stops when the process DEMO_POWER does.
set -u
exec 9>> "$DEMO_LOCK"
flock --shared 9
"$DEMO_AGENT" "$@" &
agent=$!

run_program() {
  settings=root/etc/cernvm/environment.conf
  until grep --quiet --no-messages '^PROGRAM=' "$settings"; do sleep 0.5; done
  # shellcheck source=/dev/null
  . "$settings"
  case $PROGRAM in
    web-server) exec "$DEMO_NODE" "$DEMO_CODE/web-server.ts" "$ADDRESS" "$DEMO_WEB_PORT" "$MACHINE" ;;
    queue-worker)
      mkdir -p root/etc/muster
      # shellcheck disable=SC2016 # $1 is expanded by the generated script.
      printf '#!/bin/sh\nexec "%s/drain" "%s" "$1"\n' "$DEMO_QUEUE" "$PWD/$settings" > root/etc/muster/drain
      chmod +x root/etc/muster/drain
      exec "$DEMO_QUEUE/work" "$settings"
      ;;
  esac
}
run_program &

# `kill 0` targets the process group that the cloud agent created for this machine.
(tail --sleep-interval=0.5 --pid="$DEMO_POWER" -f /dev/null; kill -9 0) &
trap 'kill "$agent"' TERM
wait "$agent"
kill -9 0
