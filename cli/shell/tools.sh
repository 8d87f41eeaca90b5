# shellcheck shell=bash disable=SC2154,SC2034 # The variables are shared with software.sh.
# The worker's cache of installed software, the site's mirrors, and the pinned tools.

# Before an installation, unused software is evicted until this much disk is free, in KiB.
sw_wanted_space=$((5 * 1024 * 1024))
# Software that has not been used for this many days is evicted in any case.
sw_max_age=30

# Reads the mirrors, and exports those that the job's own programs understand.
software_mirrors() {
  local file line proxy='' direct='' pypi=''
  sw_conda='' sw_registry=''
  for file in /etc/muster-mirrors "$HOME/.config/muster/mirrors"; do
    [[ -r $file ]] || continue
    while read -r line || [[ $line ]]; do
      line=${line//[[:space:]]/}
      line=${line%/}
      case $line in
        conda=*) sw_conda=${line#*=} ;;
        pypi=*) pypi=${line#*=} ;;
        registry=*) sw_registry=${line#*=} ;;
        proxy=*) proxy=${line#*=} ;;
        no_proxy=*) direct=${line#*=} ;;
      esac
    done <"$file"
  done
  [[ -z $sw_conda ]] || export MAMBA_CHANNEL_ALIAS=$sw_conda
  pypi=${UV_DEFAULT_INDEX:-${UV_INDEX_URL:-${PIP_INDEX_URL:-$pypi}}}
  [[ -z $pypi ]] || export UV_DEFAULT_INDEX=$pypi PIP_INDEX_URL=$pypi
  if [[ $proxy ]]; then
    direct=localhost,127.0.0.1${direct:+,$direct}
    export {http_proxy,https_proxy,HTTP_PROXY,HTTPS_PROXY}="$proxy" {no_proxy,NO_PROXY}="$direct"
  fi
}

# Runs a command, and keeps its output for sw_explain. A log file would be lost on a full disk.
sw_try() { sw_output=$("$@" 2>&1); }

# Waits for a lock. Some parallel file systems have none, which is tolerated; a signal is not.
sw_lock() { flock "$@" 2>/dev/null || (($? < 126)); }

sw_remove() {
  chmod -fR u+w "$@"
  rm -rf "$@"
}

# Usage: sw_exclusively LOCK MARKER COMMAND…
# Runs the command unless the marker exists, and creates the marker last. After a failure, the job's other tasks give up.
sw_exclusively() (
  sw_job=${SLURM_ARRAY_JOB_ID:-${SLURM_JOB_ID:-${_CONDOR_JOB_AD:+${job_id-}}}}
  marker=$2 failed=$sw_here/failed-$sw_job
  exec </dev/null >&2
  sw_try touch "$1" || { sw_explain; exit 1; }
  exec {lock}<>"$1" && sw_lock "$lock" || exit
  # Changing the folder makes NFS forget that the marker was missing.
  touch -c "${marker%/*}"
  [[ ! -e $marker ]] || exit 0
  [[ ! -e $failed ]] || { cat "$failed"; exit 1; }
  sw_configure_tools
  "${@:3}" && sw_try touch "$marker" && exit
  code=$?
  message=$(sw_explain "$code")
  echo "$message"
  # A job that was killed may be requeued, and must then try again.
  [[ -z $sw_job ]] || ((code > 128 && code < 255)) || echo "$message" >"$failed"
  exit 1
)

# Keeps the tools' files off the shared home, and turns their prompts into errors.
sw_configure_tools() {
  sw_downloads=$cache/software/downloads
  export XDG_CACHE_HOME=$sw_downloads MAMBA_ROOT_PREFIX=$sw_downloads/mamba CONDA_PKGS_DIRS=$sw_downloads/conda
  export UV_CACHE_DIR=$sw_downloads/uv PIXI_CACHE_DIR=$sw_downloads/pixi
  export UV_PYTHON_DOWNLOADS=never UV_SYSTEM_CERTS=1 UV_NO_WRAP=1 NO_COLOR=1
  export GIT_TERMINAL_PROMPT=0 GIT_SSH_COMMAND=${GIT_SSH_COMMAND:-ssh -o BatchMode=yes} PIP_NO_INPUT=1
}

# Usage: sw_ensure NAME BUILDER…
# Sets sw_entry to a folder of the cache, and builds it if necessary. It is not evicted while this shell lives.
sw_ensure() {
  local use boot
  sw_entry=$cache/software/$1
  if [[ $sw_is_building ]]; then
    [[ -e $sw_entry/.complete ]] || sw_build_entry "${@:2}" || return
    sw_try touch "$sw_entry/.complete" "$sw_entry.use"
    return
  fi
  [[ -d $cache/software ]] || mkdir -p "$cache/software"
  read -r boot </proc/sys/kernel/random/boot_id
  boot=$cache/software/boot-$HOSTNAME@$boot
  [[ -e $boot || $cache == "$runs"/* ]] || sw_exclusively "$cache/software/lock" "$boot" sw_start_afresh || return
  # The file's time is that of the last use. It is never deleted, because others may be waiting for its lock.
  if ! { true >"$sw_entry.use"; } 2>/dev/null; then
    sw_try touch "$sw_entry.use" || { sw_explain >&2; return 1; }
  fi
  exec {use}<>"$sw_entry.use" && sw_lock --shared "$use" || return
  [[ -e $sw_entry/.complete ]] || sw_exclusively "$cache/software/lock" "$sw_entry/.complete" sw_build "${@:2}"
}

# Empties a local cache after a reboot, because a power failure can keep a marker and lose the files. Flushing them
# would delay every installation instead.
sw_start_afresh() {
  compgen -G "${boot%@*}@*" >/dev/null || return 0
  sw_max_age=-1 sw_evict 0
  sw_remove "$sw_downloads" "${boot%@*}"@*
}

sw_build() {
  local sw_is_building=yes attempt code
  export TMPDIR=$sw_downloads/tmp
  # An installation that was killed leaves this folder, and perhaps half a package.
  [[ ! -e $TMPDIR ]] || sw_remove "$sw_downloads"
  sw_evict "$sw_wanted_space"
  for attempt in first last; do
    sw_try mkdir -p "$TMPDIR" && sw_build_entry "$@"
    code=$?
    if ((code == 0)) || ! sw_is_disk_full; then break; fi
    sw_remove "$sw_downloads"
    sw_evict $((2 ** 62)) || break
  done
  # Archives are unpacked beside themselves, and no longer needed.
  find "$CONDA_PKGS_DIRS" -name '*-*-*' -prune \( -name '*.conda' -o -name '*.tar.bz2' \) -exec rm -f {} + 2>/dev/null
  ((code > 128)) || sw_remove "$TMPDIR"
  return "$code"
}

sw_build_entry() {
  local code
  sw_remove "$sw_entry"
  "$@" && return
  code=$?
  # Not every tool says why it could not write.
  (($(sw_free_space) > 10240)) || sw_output+=$'\nNo space left on device'
  sw_remove "$sw_entry"
  return "$code"
}

sw_is_disk_full() { [[ ${sw_output,,} =~ no\ space\ left|quota\ exceeded|libmamba\ write\ failed ]]; }

sw_free_space() { df -Pk "$cache" | awk 'END { print $4 }'; }

# Evicts what no job uses, least recently used first, until $1 KiB are free. Fails if it evicted nothing.
sw_evict() {
  local used entry code=1 oldest=$(($(date +%s) - sw_max_age * 86400))
  while read -r used entry; do
    entry=${entry%.use}
    [[ -d $entry ]] || continue
    if [[ -e $entry/.complete ]] && ((${used%.*} > oldest)); then
      # Those who use a tool hold no lock on it.
      [[ ${entry##*/} != tool-* && $(sw_free_space) -lt $1 ]] || continue
    fi
    # The downloads are hard links to the same files.
    (flock --nonblock 9 && rm -f "$entry/.complete" && sw_remove "$entry" "$sw_downloads") 9<>"$entry.use" && code=0
  done < <(find "$cache/software" -maxdepth 1 -name '*.use' -printf '%T@ %p\n' | sort -n)
  return "$code"
}

# Installs a pinned tool, and prints its path.
tool() {
  local sw_program
  software_mirrors
  sw_tool "$1" && echo "$sw_program"
}

# Installs a pinned tool, and sets sw_program to its path.
sw_tool() {
  local sw_entry
  sw_ensure "tool-$1-$sw_pins-$HOSTTYPE" sw_build_tool "$1" && sw_program=$sw_entry/bin/$1
}

sw_build_tool() {
  local list="sw_pins_${1}_${HOSTTYPE}[@]" pins
  pins=("${!list}")
  if [[ $1 == micromamba ]]; then
    sw_try sw_download_micromamba "${pins[0]}"
  elif ((${#pins[@]} > 0)); then
    printf 'conda-forge/%s\n' "${pins[@]}" >"$TMPDIR/$1.pins"
    sw_install_explicit "$TMPDIR/$1.pins"
  else
    echo "Muster has no pinned $1 for $HOSTTYPE. Installing the newest from conda-forge."
    sw_create --channel conda-forge "$1"
  fi
}

# Prints the address below which the channels are, as the given micromamba knows it.
sw_default_host() {
  env -u MAMBA_CHANNEL_ALIAS "$@" config list channel_alias --all 2>/dev/null | sed -n 's|/*$||; s/^channel_alias: //p'
}

# Stock images may lack curl or bzip2, but cloud-init needs Python.
sw_download_micromamba() {
  local list="sw_micromamba_urls_${HOSTTYPE}[@]" archive=$TMPDIR/micromamba.tar.bz2 host urls=() url
  [[ $1 ]] || { echo "Muster has no tools for $HOSTTYPE processors."; return 1; }
  host=${sw_conda:-${CONDA_CHANNEL_ALIAS:-$(PATH=${PATH//"$sw_here/last"//nonexistent} sw_default_host micromamba)}}
  [[ -z $host ]] || urls=("$host/conda-forge/${1%#*}")
  [[ $sw_conda ]] || urls+=("${!list}")
  for url in "${urls[@]}" ''; do
    [[ $url ]] || return
    sw_download "$url" "$archive" && break
    echo "Failed to download $url"
  done
  [[ $(sha256sum <"$archive") == "${1#*#} "* ]] || { echo "$url does not match its SHA256 checksum."; return 1; }
  mkdir -p "$sw_entry" || return
  if command -v bzip2 >/dev/null; then
    bzip2 -d
  else
    python3 -Ic 'import bz2, sys; sys.stdout.buffer.write(bz2.decompress(sys.stdin.buffer.read()))'
  fi <"$archive" | tar -x -C "$sw_entry" bin/micromamba
}

# The address may contain a password, so it is not an argument.
sw_download() {
  if command -v curl >/dev/null; then
    echo "url = \"$1\"" | curl -fsSL --netrc-optional --connect-timeout 20 --speed-time 60 --config - --output "$2"
  else
    echo "$1" | python3 -Ic '
import base64, shutil, sys, urllib.parse as parse, urllib.request as http
url = parse.urlsplit(input())
login, _, host = url.netloc.rpartition("@")
request = http.Request(url._replace(netloc=host).geturl(), headers={"User-Agent": "muster"})
if login:
    request.add_unredirected_header("Authorization", "Basic " + base64.b64encode(parse.unquote_to_bytes(login)).decode())
try:
    with open(sys.argv[1], "wb") as file:
        shutil.copyfileobj(http.urlopen(request, timeout=60), file)
except OSError as error:
    sys.exit(str(error))' "$2"
  fi
}

# Creates $sw_entry with micromamba.
sw_create() {
  sw_tool micromamba || return
  # --quiet would hide the errors too.
  sw_output=$("$sw_program" create --yes --override-channels --prefix "$sw_entry" "$@" 2>&1 >"$TMPDIR/transaction")
}

# Installs a list of CHANNEL/SUBDIR/FILE#SHA256, or of whole addresses, into $sw_entry.
sw_install_explicit() {
  local host line
  sw_tool micromamba || return
  host=${sw_conda:-$(sw_default_host "$sw_program")}
  {
    echo @EXPLICIT
    while read -r line; do
      [[ -z $sw_conda ]] || line=${line#http*://*/}
      if [[ $line == *://* ]]; then echo "$line"; else echo "$host/$line"; fi
    done <"$1"
  } >"$TMPDIR/explicit.txt" || return
  sw_create --channel conda-forge --file "$TMPDIR/explicit.txt"
}

# Prints the message of the tool that failed, and the next step. $1 is its exit code.
sw_explain() {
  local text=${sw_output,,} next
  echo "$sw_output" | grep -Ev 'does not contain any dependencies|^Using Python' | tail -n 60 | cut -c 1-500 | sed -E 's|://[^/@ ]+@|://***@|g'
  if sw_is_disk_full; then
    next="The disk is full. Free some space in $cache or $runs, or use workers with a larger disk."
  elif [[ $1 == 137 ]]; then
    next='The installation was killed, probably for lack of memory. Request more with --memory.'
  elif [[ $sw_next ]]; then
    next=$sw_next
  elif [[ $text =~ [\ \(]40[13]([\ :\)]|$|$'\n')|unauthorized|could\ not\ read\ username|permission\ denied\ \(public|host\ key ]]; then
    next='The server requires credentials. Put them in ~/.netrc on the cluster, or pass a token with --secret NAME.'
  elif [[ $text =~ sha256\ (checksum|does)|hash\ mismatch|incorrect\ download ]]; then
    next='A download is damaged or was altered. Try again, and then check the mirror or proxy.'
  elif [[ $sw_output =~ status:\ 404\ [^[:space:]]*/([[:alnum:]_.-]+)/noarch/repodata ]]; then
    # The channels that are "not loaded" also include those whose download was cut short.
    next="The channel ${BASH_REMATCH[1]} does not exist${sw_conda:+ on the mirror}. Correct it, or remove it from $sw_source."
  elif sw_is_unreachable; then
    next='A download failed. Check the address above. If the workers have no internet, use --install-on login, or set a mirror or proxy in ~/.config/muster/mirrors on the cluster.'
  elif [[ $text == *'was not found'* ]] && sw_has_extra_index; then
    # With several indexes, uv does not say that one has refused it.
    next="Check the name in $sw_source. If an index requires credentials, put them in ~/.netrc on the cluster."
  elif [[ $text == *__cuda* && -z $sw_has_gpus ]]; then
    next='These packages need a GPU. Add --gpus 1.'
  elif [[ $text == *'failed to build'* ]]; then
    next="A package could not be built from source. Allow a newer version in $sw_source, or take it from conda-forge with an environment.yml."
  else
    next="Correct or remove what is named above${sw_source:+ in $sw_source or a file that it includes, or run without it: --software none}."
    [[ -z $sw_conda$UV_DEFAULT_INDEX ]] || next+=" If it is correct, this cluster's mirror may lack it."
  fi
  echo "Could not install the job's software."
  echo "  next: $next"
}

sw_is_unreachable() {
  [[ ${sw_output,,} =~ failed\ to\ (download|fetch|connect)|download\ error|not\ loaded|resolve\ host|dial\ tcp|sending\ request|transfer\ finalized ]]
}
