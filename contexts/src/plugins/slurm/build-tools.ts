import type { PackageManager } from '../../distributions/distribution.ts'
import { findLayout } from '../../distributions/distributions.ts'
import type { InstanceFacts } from '../../resources/facts.ts'
import type { Resource } from '../../resources/resource.ts'
import { EXPORT_PROXY } from '../proxy-script.ts'
import { ORIGIN, planTimer, scriptFile } from './layout.ts'

/*
 * Compilers take longer to install than everything else on a worker, and most jobs need none. So they are no part of
 * the apply: a timer installs them afterward, and until then each program is a stand-in that waits. The timer also
 * retries after a failure or a reboot, and restores what the removal of an owner's packages took along.
 */

/** The packages of the build tools. Enterprise Linux has venv in python3 itself. */
export const BUILD_PACKAGES: Readonly<Record<PackageManager, readonly string[]>> = {
  apt: ['gcc', 'g++', 'make', 'git', 'python3-venv'],
  dnf: ['gcc', 'gcc-c++', 'make', 'git-core', 'python3'],
}

const UNIT = 'muster-build-tools'
const SCRIPT = `/usr/local/lib/${UNIT}`
const STATE = `/var/lib/${UNIT}`
const RETRY_SECONDS = 120
/** Timeout of the installation, and of a program that waits for it. */
const TIMEOUT_SECONDS = 1800

/** Shell commands that download, create `$state/unfinished`, and install. */
const INSTALL: Readonly<Record<PackageManager, string>> = {
  apt: `export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1
  # With its own lists and cache, it locks out no other installation while it waits for a mirror.
  apt="apt-get -qq --no-install-recommends -o Dir::State::Lists=$state/apt/lists -o Dir::Cache=$state/apt"
  mkdir -p $state/apt/archives/partial
  [ -d $state/apt/lists ] || cp -a /var/lib/apt/lists $state/apt/
  set -- install --no-remove --no-upgrade "$@"
  if [ -e $state/unfinished ]; then
    dpkg --force-confold --configure --pending
    set -- --fix-broken "$@"
  fi
  download="$apt -o Debug::NoLocking=true --download-only"
  $download "$@" 2>/dev/null || { $apt update; $download "$@"; } || return
  touch $state/unfinished && sync $state
  $apt -o DPkg::Lock::Timeout=900 -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold "$@"`,
  dnf: `dnf() { command dnf --assumeyes --quiet --setopt=install_weak_deps=0 '--setopt=*.skip_if_unavailable=1' "$@"; }
  dnf install --downloadonly "$@" || return
  if [ -s $state/unfinished ]; then
    # rpm lists a package before its scripts have run and its files are on the disk.
    added=$(rpm --query --all | grep -vxFf $state/unfinished)
    # shellcheck disable=SC2086
    [ -z "$added" ] || dnf reinstall $added
  fi
  rpm --query --all >$state/unfinished && sync -f $state
  dnf install "$@"`,
}

/** Plans cc, c++, make, git and Python's venv. */
export function planBuildTools({ os }: InstanceFacts): readonly Resource[] {
  const manager = findLayout(os)?.packageManager
  if (manager === undefined) return []
  return [
    scriptFile(SCRIPT, renderScript(manager)),
    {
      kind: 'command',
      name: 'build-tools',
      argv: ['/bin/sh', SCRIPT, 'prepare'],
      completion: { creates: `${STATE}/prepared` },
      timeoutSeconds: 60,
      onFailure: 'continue',
      origin: ORIGIN,
    },
    ...planTimer(UNIT, RETRY_SECONDS, [
      `ExecStart=/usr/bin/env sh ${SCRIPT} background`,
      `TimeoutStartSec=${TIMEOUT_SECONDS}`,
      'Nice=10',
      'CPUWeight=20',
    ]),
  ]
}

function renderScript(manager: PackageManager): string {
  return `state=${STATE}
problem=/run/${UNIT}.problem
programs='cc gcc c++ g++ make git'
umask 022
cd / || exit

is_stand_in() { [ "$(readlink "/usr/local/bin/$1")" = $state/stand-in ]; }
has() {
  case $1 in
    venv) /usr/bin/python3 -ISc 'import ensurepip' 2>/dev/null ;;
    *) [ -x "/usr/bin/$1" ] || { [ -x "/usr/local/bin/$1" ] && ! is_stand_in "$1"; } ;;
  esac
}
is_complete() {
  for program in $programs venv; do has "$program" || return; done
  [ ! -e $state/unfinished ]
}

# The stand-ins outlast this script if the context changes.
prepare() {
  mkdir -p $state /usr/local/bin
  is_complete || touch $state/pending
  cat >$state/stand-in <<'END'
#!/bin/sh
[ ! -e ${SCRIPT} ] || /bin/sh ${SCRIPT} wait "\${0##*/}" </dev/null >&2 || exit
exec "/usr/bin/\${0##*/}" "$@"
END
  chmod 755 $state/stand-in
  for program in $programs; do has "$program" || ln -sf $state/stand-in "/usr/local/bin/$program"; done
  # Python runs this line when it starts. A stand-in for python3 would slow down and confuse every other use.
  if ! has venv && site=$(/usr/bin/python3 -Ic 'import site; print(site.getsitepackages()[0])'); then
    mkdir -p "$site"
    cat >"$site/${UNIT}.pth" <<'END'
import os, sys; {"venv", "-mvenv"} & set(getattr(sys, "orig_argv", [])[1:4]) and os.path.exists("${SCRIPT}") and os.system("/bin/sh ${SCRIPT} wait venv </dev/null >&2") and os._exit(127)
END
  fi
  touch $state/prepared
}

install_packages() {
  ${INSTALL[manager]}
}

install_tools() {
  # Whoever can open the lock can also keep it.
  (umask 077; touch $state/lock)
  exec 9>$state/lock
  flock 9
  if ! is_complete; then
    rm -f $problem
    ${EXPORT_PROXY.replaceAll('\n', '\n    ')}
    if ! output=$(install_packages ${BUILD_PACKAGES[manager].join(' ')} 2>&1 9>&-); then
      echo "$output" | tail -n 8 | sed -E 's|://[^/ ]*@|://|g' >$problem
      return
    fi
    sync -f /usr
  fi
  # Shells and build systems remember where they found a program.
  for program in $programs; do
    if is_stand_in "$program"; then ln -sf "/usr/bin/$program" "/usr/local/bin/$program"; fi
  done
  rm -rf /usr/local/lib*/python3*/*-packages/${UNIT}.pth $state/apt $state/unfinished $state/pending $problem
}

is_waiting() { [ -e $state/pending ] && [ ! -s $problem ]; }

wait_for() {
  if [ -n "$DPKG_RUNNING_VERSION" ] || { has "$1" && [ ! -e $state/unfinished ]; }; then return; fi
  ! is_waiting || echo "Waiting for $1, which is still being installed on $(uname -n)."
  # This may be a script of the apply for which the timer waits.
  [ "$(id -u)" != 0 ] || [ ! -w $state ] || install_tools
  left=${TIMEOUT_SECONDS}
  while is_waiting && [ $((left -= 1)) -gt 0 ]; do sleep 1; done
  ! has "$1" || return 0
  echo "$1: command not found, because its installation failed on $(uname -n):"
  cat $problem 2>/dev/null || echo 'It timed out.'
  echo "  next: Check the machine's package mirror and free disk space. The installation is retried every ${RETRY_SECONDS / 60} minutes."
  exit 127
}

case $1 in
  prepare) set -e; prepare ;;
  wait) wait_for "$2" ;;
  background)
    [ -e $state/pending ] || ! is_complete || exit 0
    # An apply's scripts would have to wait for the package manager. But one of them may be waiting for a tool.
    flock --wait 120 /var/lib/muster/apply.lock true
    install_tools
    [ ! -e $problem ] || cat $problem ;;
esac`
}
