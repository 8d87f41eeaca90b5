#!/bin/bash
# shellcheck disable=SC2154,SC2034 # The variables are shared with software.sh.
# Stands in for the package managers on a job's PATH, by links with their names. `uv run` and the like then use the
# installed environment, instead of building another in the job's folder.

# Installs the real tool on first use. The subshell keeps the job's own variables intact.
sw_real() (
  run=${0%/software/*} cache=$MUSTER_CACHE
  # shellcheck source=/dev/null
  source "$run/software/software.sh"
  tool "${0##*/}"
)

sw_here=${0%/*/*}
# shellcheck source=/dev/null
source "$sw_here/plan.sh"
case ${0#"$sw_here"/}:$1 in
  first/uv:sync | first/pixi:install | first/poetry:install | first/conda:activate | first/conda:shell.*)
    echo "Skipping \"${0##*/} $1\": the software of $sw_source is already active." >&2
    exit
    ;;
  first/poetry:run) exec "${@:2}" ;;
  first/conda:run)
    shift
    while [[ $1 == -* ]]; do
      case $1 in
        -n | --name | -p | --prefix) shift ;;
        --cwd) cd "$2" && shift || exit ;;
      esac
      shift
    done
    exec "$@"
    ;;
  first/poetry:* | first/conda:*)
    PATH=${PATH//"$sw_here/first:"/}
    exec "${0##*/}" "$@"
    ;;
  first/uv:run)
    export UV_PROJECT_ENVIRONMENT=$CONDA_PREFIX UV_PYTHON=$CONDA_PREFIX/bin/python
    if [[ -e pyproject.toml ]]; then export UV_NO_SYNC=1; fi
    # For a script with inline metadata, uv would ignore these variables.
    for ((sw_at = 2; sw_at <= $#; sw_at++)); do
      [[ $sw_is_script && ${!sw_at} -ef $sw_source ]] && exec python "${@:sw_at}"
    done
    ;;
  first/pixi:run)
    # The manifest has only the tasks. They run below the link "folder", and find the environment where pixi expects it.
    sw_program=$(sw_real) && sw_copy=$(mktemp -d "$MUSTER_CACHE/software/tasks.XXXXXX") || exit 125
    trap 'rm -rf "$sw_copy"' EXIT
    mkdir -p "$sw_copy/.pixi/envs"
    ln -s "$CONDA_PREFIX" "$sw_copy/.pixi/envs/$sw_environment"
    export MUSTER_PIXI_ROOT=$PWD/$sw_root
    ln -s "$MUSTER_PIXI_ROOT" "$sw_copy/folder"
    cp "$sw_here/tasks.toml" "$sw_copy/pixi.toml"
    "$sw_program" run --as-is --manifest-path "$sw_copy/pixi.toml" "${@:2}"
    exit
    ;;
esac
sw_program=$(sw_real) || exit 125
exec "$sw_program" "$@"
