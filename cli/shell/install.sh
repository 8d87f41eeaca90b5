# shellcheck shell=bash disable=SC2154,SC2034 # The variables are shared with software.sh.
# Builds an environment: conda packages first, then those of a Python index. A resolution consists of conda.txt and
# pip.txt with exact versions, and projects.txt with the packages that are in the job's own folder. changes.txt has
# the messages about what differs from the user's file.

# Packages that rarely build from source on a Python that is newer than they are.
sw_compiled=numpy,scipy,pandas,matplotlib,scikit-learn,scikit-image,pillow,h5py,numba,llvmlite,pyarrow,lxml,grpcio,opencv-python,statsmodels,tokenizers,spacy,astropy

sw_build_environment() {
  local record=$runs/.software/resolved/$sw_id resolved=$TMPDIR/resolved started=$SECONDS lock code=0
  echo "Installing the software of $sw_source on ${HOSTNAME%%.*}."
  export CONDA_OVERRIDE_CUDA=${sw_cuda:-${CONDA_OVERRIDE_CUDA-}} PYTHONNOUSERSITE=1
  unset PYTHONHOME PYTHONPATH
  sw_try mkdir -p "${record%/*}" "$resolved" && sw_try touch "$record.lock" || return
  exec {lock}<>"$record.lock" && sw_lock "$lock" || return
  touch -c "${record%/*}" "$sw_here"
  if [[ -d $record ]]; then
    exec {lock}>&-
    sw_replay || return
  elif [[ -e $failed ]]; then
    cat "$failed"
    exit 1
  else
    sw_resolve && sw_try sw_record || code=$?
    exec {lock}>&-
    ((code == 0)) || return "$code"
    # Where the home has no locks, another worker may have been faster.
    cmp -s {"$resolved","$record"}/packages.txt || { sw_remove "$sw_entry" && sw_replay; } || return
  fi
  sw_try cp -r "$record" "$sw_entry/.resolved" || return
  sw_protect
  echo "Installed $(grep -c . "$record/packages.txt") packages in $((SECONDS - started)) s."
}

sw_build_jupyter() {
  echo "Installing JupyterLab on ${HOSTNAME%%.*}."
  sw_create --channel conda-forge jupyterlab "python=$1" pip && sw_protect
}

# Keeps a job's pip or R from changing what other jobs use. Both then install into the run's own folder.
sw_protect() {
  chmod -f a-w "$sw_entry"/{bin,conda-meta,lib/R/library} "$sw_entry"/lib/python*/site-packages/{,*.dist-info} || true
}

sw_record() {
  local draft
  { sed 's/#.*//' "$resolved/conda.txt" && sed -n '/^[^ #]/{s/ \\$//;p}' "$resolved"/{pip,projects}.txt; } >"$resolved/packages.txt" &&
    draft=$(mktemp -d "$record.XXXXXX") || return
  cp "$resolved"/* "$draft" && mv -T "$draft" "$record"
  rm -rf "$draft"
  [[ -d $record ]]
}

sw_replay() {
  sw_install_explicit "$record/conda.txt" && sw_install_pins "$record/pip.txt"
}

sw_install_pins() {
  [[ -s $1 ]] || return 0
  # A recorded address has lost its password, so the requirement in replay.txt takes its place.
  grep -vFf "$sw_here/private-urls.txt" "$1" >"$TMPDIR/pins.txt"
  (($? < 2)) && sw_pip install --no-deps -r "$sw_here/replay.txt" -r "$TMPDIR/pins.txt"
}

sw_resolve() {
  sw_try touch "$resolved"/{pip,projects}.txt || return
  if ((${#sw_export[@]} > 0)); then sw_export_lock || return; fi
  if [[ -e $sw_here/pixi.toml ]]; then
    sw_resolve_pixi
  elif [[ -e $sw_here/conda-1.txt ]]; then
    sw_resolve_conda
  else
    sw_choose_python && sw_create --channel conda-forge "python=$sw_python" pip
  fi || return
  sw_list_conda || return
  if ((${#sw_export[@]} > 0)); then
    sw_install_pins "$resolved/pip.txt"
  elif [[ -s $sw_here/requirements.txt ]] || ((${#sw_arguments[@]} > 0)); then
    sw_tracking_files sw_resolve_pip
  fi
}

# Lists the installed packages without their host, which may change and may contain a password.
sw_list_conda() {
  local host line name
  local -A pins
  sw_tool micromamba && sw_try "$sw_program" list --prefix "$sw_entry" --no-pip --explicit --sha256 || return
  host=${sw_conda:-$(sw_default_host "$sw_program")}
  host=${host#*://}
  while read -r line; do
    name=${line##*/} name=${name%.conda#*} name=${name%.tar.bz2#*}
    [[ $line != *://* ]] || pins[$name]=${line#*"${host##*@}"/}
  done <<<"$sw_output"
  # That list is alphabetical, but a package's installation script needs its dependencies.
  { sed -n 's/^Linking //p' "$TMPDIR/transaction" && printf '%s\n' "${!pins[@]}"; } | awk 'NF && !seen[$0]++' |
    while read -r name; do [[ -z ${pins[$name]} ]] || echo "${pins[$name]}"; done >"$resolved/conda.txt"
}

# Tries the lists in turn. Each is less strict than the one before, and its first line says how.
sw_resolve_conda() {
  local list code
  sw_choose_python || return
  for list in "$sw_here"/conda-?.txt; do
    sed -n 's/^# //p' "$list" | tee -a "$resolved/changes.txt"
    sed "/^#/d; s/@PYTHON@/$sw_python/" "$list" >"$TMPDIR/specs" && sw_solve
    code=$?
    [[ $code != 0 && $sw_output == *'Could not solve'* ]] || return "$code"
  done
  [[ $sw_is_export && $sw_output != *__cuda* ]] || return "$code"
  for _ in 1 2 3 4; do
    sw_loosen || break
    sw_solve
    code=$?
    [[ $code != 0 && $sw_output == *'Could not solve'* ]] || return "$code"
  done
  grep -qE '^ {0,4}(├|└)─ python .*does not exist' <<<"$sw_output" ||
    sw_next='This export does not fit the workers. List only what you installed yourself: conda env export --from-history > environment.yml'
  return "$code"
}

sw_solve() {
  local channels=("${sw_channels[@]}")
  [[ -z $sw_conda ]] || channels=("${channels[@]#http*://*/}")
  sw_remove "$sw_entry"
  # A channel's address may contain a token, so it is not an argument.
  { echo channels: && printf -- '- "%s"\n' "${channels[@]}" && echo dependencies: && sed 's/^/- /' "$TMPDIR/specs"; } \
    >"$TMPDIR/environment.yml" && sw_create --channel-priority flexible --file "$TMPDIR/environment.yml"
}

# Unpins the packages that the solver has blamed, and drops those that exist in no version. Fails if there are none.
sw_loosen() {
  local name problem unpinned=() dropped=()
  while read -r _ name problem; do
    [[ $name != python && $name =~ ^[a-z0-9_.-]+$ ]] || continue
    if grep -q "^\"$name=" "$TMPDIR/specs"; then
      sed -i "s/^\"$name=.*/\"$name\"/" "$TMPDIR/specs" && unpinned+=("$name")
    elif [[ $problem == *'does not exist'* ]]; then
      sed -i "/^\"$name\"/d" "$TMPDIR/specs" && dropped+=("$name")
    fi
  done < <(grep -E '^ {0,4}(├|└)─ ' <<<"$sw_output")
  [[ -z ${unpinned[*]} ]] || echo "Trying any version of: ${unpinned[*]}" | tee -a "$resolved/changes.txt"
  [[ -z ${dropped[*]} ]] || echo "Skipping what these channels do not have for Linux: ${dropped[*]}" | tee -a "$resolved/changes.txt"
  [[ ${unpinned[*]}${dropped[*]} ]]
}

# Pixi checks or makes the lock file in a private copy. Installing it like any other list lets the mirror cover it.
sw_resolve_pixi() {
  local copy=$TMPDIR/pixi platform=linux-${HOSTTYPE#x86_} host
  sw_tool micromamba && sw_try mkdir -p "$copy/.pixi" || return
  sed "s/@PLATFORM@/$platform/" "$sw_here/pixi.toml" >"$copy/pixi.toml"
  [[ ! -e $sw_here/pixi.lock ]] || cp "$sw_here/pixi.lock" "$copy"
  if [[ $sw_conda ]]; then
    echo '[mirrors]'
    { sw_default_host "$sw_program" --no-rc && grep -oE 'https?://[^/"]+' "$copy/pixi.toml"; } | sort -u |
      while read -r host; do echo "\"$host/\" = [\"$sw_conda/\"]"; done
  fi >"$copy/.pixi/config.toml"
  sw_tool pixi || return
  PIXI_TLS_ROOT_CERTS=system sw_try "$sw_program" workspace export conda-explicit-spec --manifest-path "$copy/pixi.toml" \
    --no-install --ignore-pypi-errors --environment "$sw_environment" --platform "$platform" "$copy/out" || return
  grep -h :// "$copy"/out/* >"$copy/list"
  sw_install_explicit "$copy/list"
}

# The export has the versions and hashes of uv.lock but not its addresses, so that the mirror covers it.
sw_export_lock() {
  sw_tool uv || return
  sw_try "$sw_program" --directory "$sw_root" export --quiet --no-header --no-annotate "${sw_export[@]}" \
    --output-file "$TMPDIR/export.txt" || return
  sed -E '/^(-e |[./])/d' "$TMPDIR/export.txt" >"$resolved/pip.txt" &&
    sed -En '/^(-e |[./])/{s/ \\$//;p}' "$TMPDIR/export.txt" >"$resolved/projects.txt"
  # The hash of a local wheel would be left without its requirement.
  sed -Ei '/^ +--hash/{x;/\\$/!{x;d};x};h' "$resolved/pip.txt"
}

# Sets sw_python to the first candidate for which the requirements have wheels. Old pins have none for a new Python.
sw_choose_python() {
  local wheels version
  sw_python=${sw_pythons[0]}
  ((${#sw_pythons[@]} > 1)) || return 0
  sw_tool uv || return
  # Only what comes from an index is considered, so nothing of the folder is built.
  cat "$sw_here/probe.txt" "$resolved/pip.txt" | grep -v '^[^-].*://' >"$TMPDIR/probe.txt"
  for wheels in :all: "$sw_compiled"; do
    for version in "${sw_pythons[@]}"; do
      if sw_try sw_in_project "$sw_program" pip compile --quiet --no-deps --python-version "$version" \
        --only-binary "$wheels" -c "$sw_here/constraints.txt" "$TMPDIR/probe.txt"; then
        [[ $version == "$sw_python" ]] || echo "Using Python $version, because some requirements have no wheels for $sw_python."
        sw_python=$version
        return 0
      fi
      ! sw_is_unreachable || return
      # The installation reports any other problem.
      [[ $sw_output == *'No solution'* && $sw_output != *'was not found'* ]] || return 0
    done
  done
}

sw_python_version() { "$1/bin/python" -c 'import sys; print("%d.%d" % sys.version_info[:2])'; }

# Runs an installer where the project's relative paths and settings apply. Call it in a subshell.
sw_in_project() {
  [[ ! -d $sw_root ]] || cd "$sw_root" || return
  if grep -q '^--index-url' "$sw_here/replay.txt"; then unset UV_DEFAULT_INDEX; fi
  # Files that are written for pip expect the best version of all indexes.
  if [[ $* == *--no-deps* || -z ${sw_arguments[*]} ]] && sw_has_extra_index; then
    export UV_INDEX_STRATEGY=${UV_INDEX_STRATEGY:-unsafe-best-match}
  fi
  [[ -z $sw_needs_version ]] || export {SETUPTOOLS_SCM_PRETEND_VERSION,PDM_BUILD_SCM_VERSION}="${SETUPTOOLS_SCM_PRETEND_VERSION:-0.0.0}"
  [[ -z $sw_build_tools ]] || sw_activate_prefix "$sw_build_tools"
  [[ ! -d $sw_entry ]] || sw_activate_prefix "$sw_entry"
  "$@"
}

sw_has_extra_index() { grep -qs '^--extra-index-url' "$sw_here/indexes.txt"; }

# Runs a pip command on $sw_entry.
sw_pip() {
  local program code
  case $(sw_python_version "$sw_entry") in
    # Too old for uv.
    2.* | 3.[0-7]) program=(env PIP_YES=1 python -m pip "$1") ;;
    *) sw_tool uv && program=("$sw_program" pip "$1" --python "$sw_entry/bin/python") || return ;;
  esac
  sw_try sw_in_project "${program[@]}" "${@:2}" && return
  code=$?
  sw_add_build_tools || return "$code"
  sw_pip "$@"
}

# Installs git or compilers if the last command failed for lack of them.
sw_add_build_tools() {
  local sw_entry name packages=(git)
  if [[ $sw_output =~ Git\ executable\ not\ found|find\ command\ \'git ]]; then
    name=git
  elif [[ $sw_output =~ (cc|\+\+)\'?(\ failed)?:\ (No\ such\ file|(command\ )?not\ found)|No\ such\ file[^:]*:\ \'(g?cc|[gc]\+\+)\'|Unknown\ compiler ]]; then
    name=compilers packages=(git make c-compiler cxx-compiler)
  fi
  [[ $name && ${sw_build_tools##*/} != "$name"-* ]] || return
  echo "Installing $name, which a requirement needs."
  sw_ensure "$name-$HOSTTYPE" sw_create --channel conda-forge "${packages[@]}" && sw_build_tools=$sw_entry
}

sw_resolve_pip() {
  local before line projects=() base
  sw_pip freeze || return
  before=$sw_output
  sw_pip install -r "$sw_here/requirements.txt" -c "$sw_here/constraints.txt" "${sw_arguments[@]}" && sw_pip freeze || return
  base=$(cd "$sw_root" && pwd -P)
  while read -r line; do
    if [[ $line =~ ^(-e\ |[^\ ]+\ @\ )(file://)?(/.*) ]]; then
      [[ $line == -e* ]] && printf -- '-e ' >&4
      printf -v line %b "${BASH_REMATCH[3]//%/\\x}"
      echo "./$(realpath --relative-to "$base" "$line")" >&4 || return
    elif [[ $line =~ ^[^\ ]+(==|\ @\ ) ]]; then
      echo "$line" || return
    fi
  done < <(grep -vxFf <(echo "$before") <<<"$sw_output") >"$resolved/pip.txt" 4>"$resolved/projects.txt"
  [[ -s $resolved/projects.txt ]] || return 0
  # The folder's own packages were installed only to find their dependencies. Another run must not import them.
  sw_remove "$sw_entry"
  record=$resolved sw_replay
}

# Installs the packages of the job's folder for this run alone.
sw_install_projects() {
  local sw_entry=$CONDA_PREFIX list=$CONDA_PREFIX/.resolved/projects.txt
  local options=(install --no-deps --no-cache-dir --prefix "$PYTHONUSERBASE" -r "$sw_here/indexes.txt")
  [[ -s $list || $sw_is_package ]] || return 0
  if [[ $sw_is_manual && ! -e $sw_source ]]; then
    echo "This folder has no $sw_source, so the project's own packages are not installed."
    return
  fi
  sw_remove "$PYTHONUSERBASE"
  [[ ! -s $list ]] || sw_tracking_files sw_pip "${options[@]}" -r "$list" || return
  # Many projects name a build system and are never built, so the command may work anyway.
  if [[ $sw_is_package ]] && ! sw_tracking_files sw_pip "${options[@]}" -e .; then
    echo "$sw_output" | tail -n 12 | sed -E 's|://[^/@ ]+@|://***@|g'
    echo 'Could not install the project itself. Continuing with its dependencies.'
  fi
}

# Runs a command, and lists the files that it writes into the job's folder. They are not results.
sw_tracking_files() {
  local code
  [[ $PWD -ef $run/files ]] || { "$@"; return; }
  [[ -e $sw_here/untouched ]] || sw_list_files >"$sw_here/untouched"
  "$@"
  code=$?
  sw_list_files | LC_ALL=C grep -zvxFf <(tr '\0' '\n' <"$sw_here/untouched") | sed -z 's/^[^ ]* //' >"$sw_here/generated"
  return "$code"
}

sw_list_files() { find . ! -type d -printf '%T@ %P\0'; }
