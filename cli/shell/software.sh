# shellcheck shell=bash disable=SC2154,SC2034 # The variables are shared with job.sh and the generated plan.sh.
# Gives a job its software. Every task of a sweep runs this, so it starts few programs when everything is installed.
#
#   $runs/.software/resolved/KEY  the exact packages, which the first job resolves and all workers install
#   $cache/software/env-KEY       the installed dependencies, which runs share
#   $run/software/python          what belongs to one run: its own project, and whatever it installs with pip

sw_here=$run/software
# shellcheck source=/dev/null
for sw_file in plan tools install image; do source "$sw_here/$sw_file.sh"; done

software_activate() {
  wrapper=()
  software_mirrors
  if [[ $sw_image ]]; then
    sw_use_image
    return
  fi
  if [[ $sw_key ]]; then
    sw_find_cuda
    sw_id=$sw_key-$HOSTTYPE${sw_cuda:+-cuda$sw_cuda}
    sw_ensure "env-$sw_id" sw_build_environment || return
    sw_enter "$sw_entry"
  fi
  [[ -e $sw_here/ready ]] || sw_exclusively "$sw_here/lock" "$sw_here/ready" sw_prepare_run || return
  export MUSTER_CACHE=$cache
  PATH=$sw_here/first:$PATH:$sw_here/last
  [[ -z $sw_is_notebook ]] || sw_add_jupyter
}

# Sets sw_cuda to the driver's CUDA version. The first answer holds for the run, so that all tasks get the same builds.
sw_find_cuda() {
  sw_cuda=
  [[ $sw_has_gpus ]] || return 0
  if [[ ! -L $sw_here/cuda ]]; then
    # A login node has no driver. Builds for 12.x run on every driver since 12.0.
    sw_cuda=12.9
    [[ $(nvidia-smi 2>/dev/null) =~ CUDA[A-Z\ ]*Version:\ ([0-9.]+) ]] && sw_cuda=${BASH_REMATCH[1]}
    ln -s "${CONDA_OVERRIDE_CUDA:-$sw_cuda}" "$sw_here/cuda" 2>/dev/null
  fi
  sw_cuda=$(readlink "$sw_here/cuda")
}

# Activates a conda prefix, without the cost of starting a package manager.
sw_activate_prefix() {
  local sw_script
  export CONDA_PREFIX=$1 PATH=$1/bin:$PATH
  # shellcheck source=/dev/null
  for sw_script in "$1"/etc/conda/activate.d/*.sh; do [[ ! -e $sw_script ]] || source "$sw_script" >/dev/null; done
  return 0
}

sw_enter() {
  local sw_name sw_given=()
  for sw_name in "${passed[@]}"; do sw_given+=("$sw_name=${!sw_name}"); done
  unset PYTHONHOME PYTHONNOUSERSITE VIRTUAL_ENV
  export PYTHONUSERBASE=$sw_here/python R_LIBS_USER=$sw_here/R
  sw_activate_prefix "$1"
  PATH=$PYTHONUSERBASE/bin:$PATH
  # Conda's PMIx has no MUNGE plugin. Under srun, every rank would warn about that.
  [[ ! -e $1/lib/libpmix.so ]] || export PMIX_MCA_psec=${PMIX_MCA_psec:-^munge}
  # Conda's MPI wrappers call conda's compilers, which few environments list.
  if [[ -e $1/bin/mpicc ]]; then
    [[ -e $1/bin/$HOSTTYPE-conda-linux-gnu-cc ]] || export OMPI_CC=cc MPICH_CC=cc
    [[ -e $1/bin/$HOSTTYPE-conda-linux-gnu-c++ ]] || export OMPI_CXX=c++ MPICH_CXX=c++
    [[ -e $1/bin/$HOSTTYPE-conda-linux-gnu-gfortran ]] || export OMPI_FC=gfortran MPICH_FC=gfortran
  fi
  # shellcheck source=/dev/null
  [[ ! -e $sw_here/variables.sh ]] || source "$sw_here/variables.sh" >&2
  for sw_name in "${sw_given[@]}"; do export "${sw_name?}"; done
}

# Runs once for each run.
sw_prepare_run() {
  local name python
  sw_try mkdir -p "$sw_here"/{first,last,R} && sw_try chmod +x "$sw_here/commands.sh" || return
  for name in micromamba uv pixi; do ln -sf ../commands.sh "$sw_here/last/$name" || return; done
  for name in "${sw_commands[@]}"; do ln -sf ../commands.sh "$sw_here/first/$name" || return; done
  # Debian and Ubuntu have only python3.
  if python=$(command -v python3); then ln -sf "$python" "$sw_here/last/python"; fi
  [[ $sw_key ]] || return 0
  if [[ -s $CONDA_PREFIX/.resolved/changes.txt ]]; then
    echo "warning: this environment differs from $sw_source, which could not be installed as it is:"
    sed 's/^/  /' "$CONDA_PREFIX/.resolved/changes.txt"
  fi >&2
  sw_install_projects && sw_try cp "$CONDA_PREFIX/.resolved/packages.txt" "$run/packages.txt" && sw_try sw_save_plan
}

# Keeps the plan beyond the run, for activate.sh.
sw_save_plan() {
  local store=$runs/.software draft=$sw_here/draft
  mkdir -p "$store"/{plans,names} || return
  if [[ ! -d $store/plans/$sw_plan ]]; then
    mkdir -p "$draft" && cp "${sw_files[@]/#/$sw_here/}" "$draft" && echo "$cache" >"$draft/cache" || return
    mv -T "$draft" "$store/plans/$sw_plan" || [[ -d $store/plans/$sw_plan ]] || return
  fi
  ln -sfn "../plans/$sw_plan" "$store/names/$sw_project"
  ln -sfn ".software/plans/$sw_plan/activate.sh" "$runs/activate"
  [[ -e $runs/activate ]]
}

# Provides JupyterLab. It is installed beside the environment, so that a notebook has the same versions as a job.
sw_add_jupyter() {
  local python=3.12 borrow
  if [[ $sw_key ]]; then
    [[ ! -x $CONDA_PREFIX/bin/jupyter-lab ]] || return 0
    export JUPYTER_PATH=$CONDA_PREFIX/share/jupyter${JUPYTER_PATH:+:$JUPYTER_PATH}
    [[ ! -x $CONDA_PREFIX/bin/python ]] || python=$(sw_python_version "$CONDA_PREFIX")
  elif command -v jupyter-lab >/dev/null; then
    return 0
  fi
  sw_ensure "jupyter-$python-$HOSTTYPE" sw_build_jupyter "$python" || return
  export MUSTER_JUPYTER=$sw_entry/bin/jupyter-lab
  if [[ -z $sw_key ]]; then
    sw_enter "$sw_entry"
  elif [[ -x $CONDA_PREFIX/bin/python ]]; then
    # The kernel is the environment's Python. It borrows only what it lacks, such as ipykernel.
    borrow="sys.path.append('$sw_entry/lib/python$python/site-packages')"
    # pyzmq looks for this library only beside the running Python.
    [[ -e $CONDA_PREFIX/lib/libzmq.so ]] || borrow+="; ctypes.CDLL('$sw_entry/lib/libzmq.so')"
    mkdir -p "$sw_here/jupyter/kernels/python3" || return
    cat >"$sw_here/jupyter/kernels/python3/kernel.json" <<EOF || return
{"display_name": "Python $python", "language": "python", "argv": ["$CONDA_PREFIX/bin/python", "-c",
  "import ctypes, runpy, sys; $borrow; runpy.run_module('ipykernel_launcher', run_name='__main__')",
  "-f", "{connection_file}"]}
EOF
    JUPYTER_PATH=$sw_here/jupyter:$JUPYTER_PATH
  fi
}
