# shellcheck shell=bash disable=SC1090,SC1091
# The BASH_ENV of a job. A site's modules and profiles put its own software before the job's, which they do not on the
# laptop. So the job's software is activated again after `module` or `spack`, and after a file that has hidden it.

muster_wrap() {
  local name definition
  for name in module spack; do
    declare -F $name >/dev/null || continue
    definition=$(declare -f $name)
    [[ $definition != *muster_site_* ]] || continue
    # The wrapper contains the original, so that it also works in a shell that inherits nothing else.
    eval "$name() {
      muster_site_$definition
      local muster_status=0
      muster_site_$name \"\$@\" || muster_status=\$?
      { . \"\$MUSTER_RUN/program/shell/reactivate.sh\"; } 2>/dev/null
      return \$muster_status
    }"
    export -f "${name?}"
  done
}

# Whether the PATH now leads to another Python or R. Any other change is the script's own business.
muster_is_hidden() {
  local name found
  [[ $PATH == *"${MUSTER_PATH##*:}"* ]] || return 0
  for name in python3 python Rscript; do
    [[ -e ${MUSTER_PATH##*:}/$name ]] || continue
    found=$(type -P $name) || return 0
    [[ $found -ef ${MUSTER_PATH##*:}/$name ]] || return 0
  done
  return 1
}

muster_keep_first() {
  [[ -n ${MUSTER_PATH-} && -n ${MUSTER_RUN-} ]] || return 0
  muster_wrap
  if [[ $PATH != "$muster_checked_path" ]] && muster_is_hidden; then
    . "$MUSTER_RUN/program/shell/reactivate.sh"
  elif [[ -e $MUSTER_RUN/software/first/conda && ${CONDA_PREFIX-}/bin == "${MUSTER_PATH##*:}" ]]; then
    # The functions that `conda init` defines would hide the stand-ins.
    unset -f conda mamba micromamba
  fi
  muster_checked_path=$PATH
}

[[ ! -r ${MUSTER_SITE_BASH_ENV-} ]] || . "$MUSTER_SITE_BASH_ENV"
# A login shell has read the profile by now. Any other has the PATH that its parent chose.
if shopt -q login_shell; then muster_checked_path=; else muster_checked_path=$PATH; fi
muster_keep_first
# bash runs this trap whenever `source` has finished.
trap '{ muster_keep_first; } 2>/dev/null' RETURN
