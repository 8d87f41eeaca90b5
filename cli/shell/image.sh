# shellcheck shell=bash disable=SC2154,SC2034 # The variables are shared with software.sh.
# Runs a job in a container, with the machine's Apptainer or else the pinned one.

sw_use_image() {
  local apptainer=() program image=$sw_image id=$sw_key name
  if program=$(command -v apptainer || command -v singularity); then
    apptainer=("$program")
  else
    sw_tool apptainer || return
    apptainer=(env "PATH=${sw_program%/*}:$PATH" "$sw_program")
  fi
  if [[ $image != *://* ]]; then
    image=$(readlink -m -- "$image")
    id=$(stat -c '%n %s %y' "$image" 2>&1 | sha256sum)
  fi
  sw_ensure "image-${id:0:20}-$HOSTTYPE" sw_build_image || return
  [[ -e $run/packages.txt ]] || echo "$sw_image" >"$run/packages.txt"
  # Python would prefer the packages in the cluster's home to those of the image.
  export PYTHONNOUSERSITE=${PYTHONNOUSERSITE-1}
  for name in "${passed[@]}"; do export {APPTAINER,SINGULARITY}"ENV_$name=${!name}"; done
  export {APPTAINER,SINGULARITY}_NO_EVAL=1
  wrapper=("${apptainer[@]}" --quiet exec ${sw_has_gpus:+--nv} --bind "$runs" --bind "$cache" "$sw_entry/image")
}

sw_build_image() {
  local code
  export {APPTAINER,SINGULARITY}_{CACHEDIR,TMPDIR}="$TMPDIR"
  sw_try mkdir "$sw_entry" && sw_pull_image && sw_check_image && return
  code=$?
  case ${sw_output,,} in
    *architecture* | *'exec format'* | *'no child with platform'*)
      sw_next="The image is not built for $HOSTTYPE. Build it with: docker build --platform linux/$([[ $HOSTTYPE == aarch64 ]] && echo arm64 || echo amd64)" ;;
    *namespace* | *setgroups* | *id_map* | *'mount propagation'*)
      sw_next='This machine does not let users start containers. Its administrator must allow user namespaces, or install Apptainer with its AppArmor profile.' ;;
    *unauthorized* | *denied* | *manifest?unknown* | *name?unknown* | *'reading manifest'*)
      sw_next="Check the image's name and tag. For a private image, add --secret APPTAINER_DOCKER_USERNAME --secret APPTAINER_DOCKER_PASSWORD." ;;
    *) sw_is_unreachable || sw_next='Check the value of --image.' ;;
  esac
  return "$code"
}

sw_pull_image() {
  local reference=$image path=${image#docker://} options=()
  [[ $image == *://* ]] || { sw_try ln -s "$image" "$sw_entry/image"; return; }
  echo "Pulling $image on ${HOSTNAME%%.*}."
  path=${path#docker.io/}
  if [[ $sw_registry && $image == docker://* && ! $path =~ ^([^/]*[.:][^/]*|localhost)/ ]]; then
    [[ $path == */* ]] || path=library/$path
    reference=docker://${sw_registry#*://}/$path
  fi
  [[ $sw_registry != http://* || $reference != "docker://${sw_registry#*://}"/* ]] || options=(--no-https)
  sw_try "${apptainer[@]}" --quiet pull "${options[@]}" "$sw_entry/image" "$reference"
}

# Starts the image once, so that a sweep does not fail in every task.
sw_check_image() {
  sw_try "${apptainer[@]}" exec "$sw_entry/image" true
  local code=$?
  # Without FUSE, every task would unpack the image again.
  if [[ ${sw_output,,} =~ temporary\ sandbox ]] || [[ $code != 0 && ${sw_output,,} == *fuse* ]]; then
    mv "$sw_entry"/{image,packed} &&
      sw_try "${apptainer[@]}" --quiet build --sandbox "$sw_entry"/{image,packed} && rm "$sw_entry/packed" || return
    sw_try "${apptainer[@]}" exec "$sw_entry/image" true
    code=$?
  fi
  [[ $code == 0 || $sw_output == *'executable file not found'* ]]
}
