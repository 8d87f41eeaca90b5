# shellcheck shell=bash
# Usage: source ~/muster-runs/activate NAME
# Gives a shell or a batch script the software of the last `muster run` in the project with that name.

muster_activate() {
  local runs plan commands
  runs=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
  plan=$runs/.plan-${1:-${PWD##*/}}
  if [[ ! -d $plan ]]; then
    echo "Usage: source $runs/activate NAME, where NAME is a project in which you have used muster run:" >&2
    for plan in "$runs"/.plan-*; do echo "${plan##*/.plan-}" >&2; done
    return 1
  fi
  commands=$(bash "$plan/program/shell/python.sh" "$plan" activate) && eval "$commands"
}

muster_activate "$@"
