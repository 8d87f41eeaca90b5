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
