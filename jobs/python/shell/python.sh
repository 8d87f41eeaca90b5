#!/bin/bash
# Usage: python.sh RUN_FOLDER MODE [ARGUMENT...]
# Starts main.py with the system's Python, which no job's environment affects.
for python in "$MUSTER_PYTHON" /usr/bin/python3 /usr/libexec/platform-python "$(command -v python3)"; do
  [[ ! -x $python ]] || exec "$python" -I -S "$1/program/main.py" "$@"
done
echo "There is no python3 on $HOSTNAME, which Muster needs to run a job. If it is a module, load it in ~/.profile." >&2
exit 125
