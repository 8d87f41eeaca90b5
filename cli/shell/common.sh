# shellcheck shell=bash
# What both the login node and the workers need.

# Prints one line for the CLI: a tag and its fields.
report() {
  local IFS=$'\t'
  printf 'muster\t%s\n' "$*"
}

# Like rm -rf, but also for read-only folders.
remove() {
  rm -rf -- "$@" 2>/dev/null && return
  find "$@" -type d ! -perm -700 -exec chmod u+rwx {} \; 2>/dev/null || true
  rm -rf -- "$@"
}

# write_line FILE TEXT: readers see all of it or nothing.
write_line() {
  printf '%s\n' "$2" >"$1.$BASHPID~" && mv -f "$1.$BASHPID~" "$1"
}

# Creates a folder, and fails if it is someone else's. Its parent may be writable by everybody.
claim_folder() {
  [[ -e $1 ]] || mkdir -m 700 "$1" 2>/dev/null || true
  [[ -d $1 && -O $1 && ! -L $1 && -w $1 ]]
}

# Like claim_folder, for a folder that programs are run from: nobody else may be able to write to it, or to replace it
# or a folder above it. If somebody can, it fails and prints why.
claim_private_folder() {
  local path real parents=() problem group
  real=$(realpath -e -- "${1%/*}/" 2>/dev/null) || { echo "${1%/*} does not exist" && return 1; }
  for path in "${1%/*}" "$real"; do
    while [[ $path == /?* ]]; do parents+=("$path") && path=${path%/*}; done
  done
  # A group with the user's own name has no other members.
  group=(-perm -020)
  [[ $(id -gn) != "$(id -un)" ]] 2>/dev/null || group+=(! -gid "$(id -g)")
  # In a user namespace, root's folders have the overflow ID.
  problem=$(find / "${parents[@]}" -maxdepth 0 ! -uid 0 ! -uid 65534 ! -uid "$UID" -printf '%p belongs to %u' -quit -o \
    -type d ! -perm -1000 \( -perm -002 -o "${group[@]}" \) -printf 'other users can replace what is in %p' -quit) || return
  if [[ -z $problem ]]; then
    claim_folder "$1" || problem="you cannot write to $1"
    path=$(find "$1" -maxdepth 0 ! -uid "$UID" -printf '%p belongs to %u' -o -type l -printf '%p is a link' -o \
      -perm /022 -printf 'other users can write to %p' 2>/dev/null)
    problem=${path:-$problem}
  fi
  [[ -z $problem ]] || { echo "$problem" && return 1; }
}

# Sets `system_python`, which no job's environment affects.
find_python() {
  for system_python in /usr/bin/python3 /usr/libexec/platform-python; do
    [[ ! -x $system_python ]] || return 0
  done
  system_python=$(command -v python3)
}

# in_login_shell COMMAND: runs it after the user's profile. A profile may replace bash with another shell, as in
# `exec zsh -l`. That shell then reads the command from its input, so it must be valid in csh and fish too.
in_login_shell() { bash -lc "$1" <<<"$1"; }

MUSTER_CONDOR_CONFIG=/etc/condor/config.d/50-muster

# Sets `batch` to slurm, htcondor or nothing. On a host that has both, the user's choice is in a file.
# shellcheck disable=SC2034
find_batch() {
  batch='' is_batch_ambiguous=''
  if [[ -e $MUSTER_CONDOR_CONFIG && ! -e /etc/slurm/slurm.conf ]]; then batch=htcondor && return; fi
  # Many sites add their batch system to the PATH only in login shells.
  command -v sbatch >/dev/null || PATH=$PATH:$(in_login_shell 'echo; exec printenv PATH' 2>/dev/null | tail -n 1)
  # A user's defaults could hide her job from us, or keep sbatch from returning.
  unset "${!SQUEUE_@}" "${!SCANCEL_@}" SBATCH_WAIT
  if command -v condor_submit >/dev/null; then batch=htcondor; fi
  command -v sbatch >/dev/null || return 0
  [[ -z $batch || -s ~/.config/muster/batch ]] || is_batch_ambiguous=yes
  if [[ -z $batch ]] || ! grep -qsi condor ~/.config/muster/batch; then batch=slurm; fi
}
