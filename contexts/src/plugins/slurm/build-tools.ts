import type { PackageManager } from '../../distributions/distribution.ts'
import { findLayout } from '../../distributions/distributions.ts'
import type { InstanceFacts } from '../../resources/facts.ts'
import type { Resource } from '../../resources/resource.ts'
import { EXPORT_PROXY } from '../proxy-script.ts'
import { ORIGIN, scriptFile, textFile } from './layout.ts'

/*
 * Compilers take longer to install than everything else on a worker, and most jobs need none. So they are no part of
 * the apply. Each program is a stand-in, which requests the installation through a FIFO if the real one is missing, and
 * waits for it. The next call also recovers from a failure, a reboot, or the removal of a tool.
 */

/** The packages of the build tools. Enterprise Linux has venv in python3 itself. */
export const BUILD_PACKAGES: Readonly<Record<PackageManager, readonly string[]>> = {
  apt: ['gcc', 'g++', 'make', 'git', 'python3-venv'],
  dnf: ['gcc', 'gcc-c++', 'make', 'git-core', 'python3'],
}

const COMMON_PROGRAMS = ['cc', 'gcc', 'c++', 'g++', 'cpp', 'as', 'ld', 'ar', 'make', 'git']
/** The programs that trigger the installation, as shell words. Debian's Python calls the compilers by their long names. */
const PROGRAMS: Readonly<Record<PackageManager, readonly string[]>> = {
  apt: [...COMMON_PROGRAMS, '$(uname -m)-linux-gnu-gcc', '$(uname -m)-linux-gnu-g++'],
  dnf: COMMON_PROGRAMS,
}

const UNIT = 'muster-build-tools'
const SCRIPT = `/usr/local/lib/${UNIT}`
const STATE = `/var/lib/${UNIT}`
const UNIT_PATH = `/etc/systemd/system/${UNIT}`
/** Any user may write to it. What is written is never read. */
const REQUESTS = `/run/${UNIT}.request`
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
    textFile(`${UNIT_PATH}.service`, [
      '[Unit]',
      'StartLimitIntervalSec=0',
      '[Service]',
      'Type=oneshot',
      `ExecStart=/usr/bin/env sh ${SCRIPT} install`,
      `TimeoutStartSec=${TIMEOUT_SECONDS}`,
    ]),
    textFile(`${UNIT_PATH}.socket`, [
      '[Socket]',
      `ListenFIFO=${REQUESTS}`,
      'SocketMode=0622',
      'FlushPending=yes',
      'RemoveOnStop=yes',
      'TriggerLimitIntervalSec=0',
      '[Install]',
      'WantedBy=sockets.target',
    ]),
    { kind: 'service', unit: `${UNIT}.socket`, restartOn: [], origin: ORIGIN },
  ]
}

function renderScript(manager: PackageManager): string {
  return `state=${STATE}
problem=/run/${UNIT}.problem
programs="${PROGRAMS[manager].join(' ')}"
umask 022
cd / || exit

is_stand_in() { [ "$(readlink "/usr/local/bin/$1")" = "$state/bin/$1" ]; }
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
  mkdir -p $state/bin /usr/local/bin
  for program in $programs; do
    # Each has its name built in, because build systems resolve links, and add links with other names.
    cat >"$state/bin/$program" <<END
#!/bin/sh
if [ ! -x /usr/bin/$program ] || [ -e $state/unfinished ]; then
  [ ! -e ${SCRIPT} ] || /bin/sh ${SCRIPT} wait $program </dev/null >&2 || exit
fi
exec /usr/bin/$program "\\$@"
END
    chmod 755 "$state/bin/$program"
    # A program that is installed now may be removed later.
    [ -e "/usr/local/bin/$program" ] || ln -sf "$state/bin/$program" "/usr/local/bin/$program"
  done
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
    ${EXPORT_PROXY.replaceAll('\n', '\n    ')}
    if ! output=$(install_packages ${BUILD_PACKAGES[manager].join(' ')} 2>&1 9>&-); then
      echo "$output" | tail -n 8 | sed -E 's|://[^/ ]*@|://|g' >$problem.new
      mv $problem.new $problem
      return
    fi
    sync -f /usr
  fi
  rm -rf /usr/local/lib*/python3*/*-packages/${UNIT}.pth $state/apt $state/unfinished $problem
}

is_usable() { has "$1" && [ ! -e $state/unfinished ]; }
last_failure() { stat --format=%y $problem 2>/dev/null; }

wait_for() {
  if [ -n "$DPKG_RUNNING_VERSION" ] || is_usable "$1"; then return; fi
  echo "Installing $1 and the other build tools on $(uname -n). This happens only once."
  earlier=$(last_failure)
  # A script of an apply may run before the FIFO exists.
  [ -p ${REQUESTS} ] || [ ! -w $state ] || install_tools
  left=${TIMEOUT_SECONDS}
  while ! is_usable "$1" && [ "$(last_failure)" = "$earlier" ] && [ $((left -= 1)) -gt 0 ] && [ -p ${REQUESTS} ]; do
    echo | dd of=${REQUESTS} oflag=nonblock conv=nocreat 2>/dev/null
    sleep 1
  done
  ! has "$1" || return 0
  echo "$1: command not found, because its installation failed on $(uname -n):"
  cat $problem 2>/dev/null || echo 'It did not finish. See "systemctl status ${UNIT}.*".'
  echo "  next: Check the machine's package mirror and free disk space, and try again."
  exit 127
}

case $1 in
  prepare) set -e; prepare ;;
  wait) wait_for "$2" ;;
  install)
    install_tools
    [ ! -e $problem ] || cat $problem ;;
esac`
}
