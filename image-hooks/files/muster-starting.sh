#!/bin/sh
# Shows on the consoles that the machine is booting, and any network problem, until the agent takes over. The status is
# printed once, and again whenever it changes.
#
# The arguments are for tests: the /proc, /sys, /dev and /run/muster paths, and the poll interval in seconds.
proc=${1:-/proc}
sys=${2:-/sys}
dev=${3:-/dev}
run=${4:-/run/muster}
step=${5:-1}
# Maximum number of polls, in case the agent never starts.
limit=900
issue=$run/muster.issue
has_issue=
waits='is waiting for an address'

# address: prints the first externally usable address, if any.
address() {
  if [ -r "$proc/net/fib_trie" ]; then
    last=
    while read -r mark value rest; do
      case "$mark $value $rest" in
        '|-- '*) last=$value ;;
        '/32 host LOCAL'*)
          case $last in 127.* | 169.254.*) ;; *) echo "$last" && return ;; esac
          ;;
      esac
    done <"$proc/net/fib_trie"
  fi
  [ -r "$proc/net/if_inet6" ] || return 0
  while read -r value _ _ scope _ name; do
    if [ "$scope" = 00 ] && [ "$name" != lo ]; then
      echo "$value" | sed 's/..../&:/g; s/:$//' && return
    fi
  done <"$proc/net/if_inet6"
}

# line FILE: prints the file's first line, or nothing if it is unreadable.
line() {
  { read -r value <"$1"; } 2>/dev/null || value=
  echo "$value"
}

# cards: prints one line per network interface, with its MAC address and status.
cards() {
  for path in "$sys"/class/net/*; do
    name=${path##*/}
    case $name in
      '*' | lo | docker* | veth* | virbr* | br-* | tun* | tap* | dummy* | sit* | ip6tnl* | gre* | erspan* | bonding_*)
        continue
        ;;
    esac
    case $(line "$path/carrier") in
      1) state=$waits ;;
      0) state='is not connected' ;;
      *) state='is down' ;;
    esac
    printf '  %-10s %-19s %s\n' "$name" "$(line "$path/address")" "$state"
  done
}

situation() {
  found=$(address)
  listed=$(cards)
  # A static address is useless without a link.
  case $listed in '' | *"$waits"*) ;; *) found= ;; esac
  if [ -n "$found" ]; then
    printf 'Muster: this machine is starting and has the address %s.\n' "$found"
    printf 'Muster will continue automatically.\n'
    return
  fi
  printf 'Muster: this machine is starting and has no network address yet.\n\n'
  if [ -z "$listed" ]; then
    printf '  It has no network card.\n\n'
    printf 'Waiting for the network: add a physical or virtual network card.\n'
  else
    printf '%s\n\n' "$listed"
    printf 'Waiting for the network: check the cable or virtual network, and that it has\n'
    printf 'a DHCP server. Muster will continue automatically once it gets an address.\n'
  fi
}

# show TEXT: writes to each kernel console, and above the login prompts unless the agent already has. Consoles are
# reopened for each write, because getty hangs up any process that keeps them open.
show() {
  rule='==============================================================================='
  text=$(printf '\n%s\n%s\n%s' "$rule" "$1" "$rule")
  shown=
  for name in $(line "$sys/class/tty/console/active"); do
    [ -w "$dev/$name" ] && { printf '%s\n' "$text" >"$dev/$name"; } 2>/dev/null && shown=yes
  done
  # In a container, the listed consoles belong to the host.
  [ -n "$shown" ] || { printf '%s\n' "$text" >"$dev/console"; } 2>/dev/null
  if [ -n "$has_issue" ] || [ ! -e "$issue" ]; then
    mkdir -p "$run" && printf '%s\n' "$text" >"$issue.starting" && mv -f "$issue.starting" "$issue" && has_issue=yes
    agetty --reload 2>/dev/null
  fi
}

# Removes the outdated status from the login prompts.
finish() {
  [ -z "$has_issue" ] || rm -f "$issue"
  exit 0
}
trap finish TERM INT

before=
while [ "$limit" -gt 0 ]; do
  # Sleep in the background, so that signals are handled immediately.
  sleep "$step" &
  wait $!
  limit=$((limit - 1))
  now=$(situation)
  [ "$now" = "$before" ] || show "$now"
  before=$now
done
finish
