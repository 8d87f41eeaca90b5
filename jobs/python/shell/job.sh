#!/bin/bash
# Usage: job.sh RUN_FOLDER MODE
# The batch script of every run. It starts the program with the settings of the user's login profile.

if [[ $2 == print-environment ]]; then
  exec >"$MUSTER_LOGIN_FILE"
  export -n PWD OLDPWD SHLVL SHELLOPTS BASHOPTS "${!MUSTER_LOGIN_@}"
  export -p
  umask -p
  for limit in c d f l m n s t u v; do printf 'ulimit -S -%s ' $limit && ulimit -S -$limit; done
  # Such as `module`.
  export -fp
  exit
fi

# The site may have purged the folder while the job was waiting, and anybody may have created another of that name.
home=$(cd -P ~ 2>/dev/null && pwd)
if [[ $1 != "${home:-none}"/* && ! (-O $1 && ! -L $1 && -O ${1%/*} && ! -L ${1%/*}) ]]; then
  echo "muster: $1 is no longer yours, so the job does not start." >&2
  exit 125
fi

# The profile runs in a child, because it may exit or replace bash, as in `exec zsh -l`. That shell then reads the
# command from its input, so it must be valid in csh and fish too.
# shellcheck disable=SC2016
print='exec /bin/bash "$MUSTER_LOGIN_RUN/program/shell/job.sh" "$MUSTER_LOGIN_RUN" print-environment'
login_file=$(mktemp "$1/.login.XXXXXX") || exit
# A greeting is not the command's output.
MUSTER_LOGIN_RUN=$1 MUSTER_LOGIN_FILE=$login_file bash -lc "$print" <<<"$print" >/dev/null
login=$(<"$login_file")
rm -f "$login_file"
if [[ -n $login ]]; then
  # The profile may have removed variables too.
  # shellcheck disable=SC2046
  unset $(compgen -e -X PWD) 2>/dev/null
  eval "$login"
else
  echo "muster: your login profile exits early on $HOSTNAME, so the job runs without its settings." >&2
fi
# shellcheck source=/dev/null
source "$1/program/shell/python.sh"
