# shellcheck shell=bash disable=SC2034 # The variables are shared with software.sh.
# Usage: source ~/muster-runs/activate NAME
# Gives a shell or a batch script the software of the last `muster run` in the folder with that name.

sw_activate_project() {
  local runs run cache plan id wrapper passed=() sw_is_manual=yes
  runs=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
  plan=$runs/.software/names/${1:-${PWD##*/}}
  if [[ ! -d $plan ]]; then
    echo "Usage: source $runs/activate NAME, where NAME is a folder in which you have used muster run:" >&2
    ls "$runs/.software/names" >&2
    return 1
  fi
  plan=$(readlink -f "$plan")
  # A head may not have the workers' scratch disk. Others can create folders in both.
  for cache in "$(<"$plan/cache")" "/var/tmp/muster-$UID" "$runs/.cache"; do
    # srun passes these paths on to the job's other workers, where a local folder may be somebody else's.
    ((${SLURM_JOB_NUM_NODES:-1} == 1)) || cache=$runs/.cache
    mkdir -m 700 "$cache" 2>/dev/null
    [[ -O $cache && ! -L $cache && $(stat -c %a "$cache") == *700 ]] && break
  done
  id=$(echo "$plan $PWD $cache" | sha256sum)
  run=$runs/.software/shells/${id:0:20}
  if [[ ! -d $run/software ]]; then
    mkdir -p "$run" && id=$(mktemp -d "$run/XXXXXX") && cp "$plan"/* "$id" || return
    mv -T "$id" "$run/software" 2>/dev/null || rm -rf "$id"
  fi
  # shellcheck source=/dev/null
  source "$run/software/software.sh"
  sw_is_notebook=
  software_activate
}

# Batch scripts often set these options, which the activation scripts of packages do not survive.
sw_options=${-//[^eu]/}
set +eu
sw_activate_project "$@"
sw_code=$?
[[ -z $sw_options ]] || set "-$sw_options"
return "$sw_code"
