# shellcheck shell=sh
# Sourced by keep-first.sh, and by the `activate` of a job's environment.
# Puts the job's software first again, unless the script has activated an environment that is on the cluster.
[ -n "${MUSTER_PATH-}" ] || return 0
# Conda's base, which a profile often activates, is nobody's choice.
if [ -d "${CONDA_PREFIX-}/conda-meta" ] && [ ! -d "$CONDA_PREFIX/condabin" ]; then
  [ "$CONDA_PREFIX/bin" = "${MUSTER_PATH##*:}" ] || return 0
fi
if [ ! -e "${VIRTUAL_ENV-}/pyvenv.cfg" ]; then
  export PATH="$MUSTER_PATH:$PATH" PYTHONUSERBASE="$MUSTER_RUN/software/python"
  unset PYTHONHOME PYTHONNOUSERSITE
  if [ -e "$MUSTER_RUN/software/first/conda" ]; then unset -f conda mamba micromamba 2>/dev/null || true; fi
  # These would come before the job's own packages.
  if [ -n "${PYTHONPATH-}" ]; then
    PYTHONPATH=$(printf '%s\n' "$PYTHONPATH" | tr : '\n' | sed '\,^/.*-packages/*$,d' | paste -sd: -)
  fi
fi
