# shellcheck shell=bash
# The command of a notebook's job. The server listens on the worker's loopback, and writes its port and token to
# the run's file `notebook`. A token from a file appears neither in an argument list nor in Jupyter's log.
set -e
if ! lab=$(command -v "${MUSTER_JUPYTER:-jupyter-lab}"); then
  echo 'The image has no jupyter-lab. Use one that has, or leave out --container.' >&2
  exit 125
fi
# Each kernel gets its sockets there, and their paths must be short.
runtime=$(mktemp -d /tmp/muster-notebook.XXXXXX)
export JUPYTER_RUNTIME_DIR=$runtime JUPYTER_TOKEN_FILE=$runtime/token
unset JUPYTER_TOKEN
rm -f "$MUSTER_RUN/notebook"
od -An -N24 -tx1 /dev/urandom | tr -d ' \n' >"$JUPYTER_TOKEN_FILE"
# A kernel sees what `%pip install` adds only if this folder existed at its start.
[[ ${PYTHONUSERBASE-} != "$MUSTER_RUN"/* ]] || mkdir -p "$(python -m site --user-site)"
(
  umask 077
  until port=$(grep -hsoP '"port": \K[0-9]+' "$runtime"/jpserver-*.json); do
    kill -0 $$
    sleep 0.5
  done
  echo "$port $(<"$JUPYTER_TOKEN_FILE")" >"$MUSTER_RUN/notebook.new"
  mv "$MUSTER_RUN/notebook.new" "$MUSTER_RUN/notebook"
) >/dev/null 2>&1 &
# On a loopback port, the worker's other users could read what a kernel prints.
exec "$lab" --KernelManager.transport=ipc \
  --no-browser --allow-root --ip=127.0.0.1 --port=$((20000 + RANDOM % 10000))
