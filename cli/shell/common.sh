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
