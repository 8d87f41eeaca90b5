#!/bin/sh
# Plays a machine: its agent, and the program that its context asks for by PROGRAM=… in the environment. When the agent is killed,
# all of it ends, as in a power cut.
#
# A machine outlives its cloud agent, as it should. Here it must not outlive `npm start`, however that ends: so it also ends with
# the process WORLD_POWER.
set -u
exec 9>> "$WORLD_LOCK"
flock --shared 9
"$WORLD_AGENT" "$@" &
agent=$!

run_program() {
  settings=root/etc/cernvm/environment.conf
  until grep --quiet --no-messages '^PROGRAM=' "$settings"; do sleep 0.5; done
  # shellcheck source=/dev/null
  . "$settings"
  case $PROGRAM in
    web-server) exec "$WORLD_NODE" "$WORLD_CODE/web-server.ts" "$ADDRESS" "$WORLD_WEB_PORT" "$MACHINE" ;;
    queue-worker)
      mkdir -p root/etc/muster
      # shellcheck disable=SC2016 # The program gets this argument.
      printf '#!/bin/sh\nexec "%s/drain" "%s" "$1"\n' "$WORLD_QUEUE" "$PWD/$settings" > root/etc/muster/drain
      chmod +x root/etc/muster/drain
      exec "$WORLD_QUEUE/work" "$settings"
      ;;
  esac
}
run_program &

# 0 is the process group, which the cloud agent has made for this machine.
(tail --sleep-interval=0.5 --pid="$WORLD_POWER" -f /dev/null; kill -9 0) &
trap 'kill "$agent"' TERM
wait "$agent"
kill -9 0
