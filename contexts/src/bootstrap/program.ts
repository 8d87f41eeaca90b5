import type { ReleaseFile } from '@muster/protocol/wire/releases/release-manifest.ts'
import { DROP_IN_FILE, folderOf, UNIT_FILE, WORK_FOLDER } from './layout.ts'
import { quoteShell } from './shell-quote.ts'

/** Settings for the bootstrap program. All are validated by `checkInput`. */
export interface ProgramSettings {
  readonly coordinatorUrl: string
  /** Base URLs that serve `sha256/HEX`, in the order in which they are tried. */
  readonly sources: readonly string[]
  readonly version: string
  /** The agent binary for each architecture. */
  readonly files: readonly ReleaseFile[]
  readonly releaseKeys: readonly string[]
}

/** Output of `uname -m` for each architecture, as a shell `case` pattern. */
const UNAME_PATTERNS: Readonly<Record<ReleaseFile['arch'], string>> = {
  x64: 'x86_64 | amd64',
  arm64: 'aarch64 | arm64',
}

/**
 * Renders the program that downloads the agent and runs its installer: `sh bootstrap.sh [ROOT [TRIES]]`, for dash, bash
 * and busybox. Everything is in functions so that the shell has parsed the whole file before the program deletes
 * itself. Exit codes: 0 installed (or already present), 75 gave up after TRIES (default: never), 78 no agent for this
 * architecture.
 */
export function renderProgram(settings: ProgramSettings): string {
  const { coordinatorUrl, sources, version, files, releaseKeys } = settings
  return `#!/bin/sh
# Installs muster-agent ${version}: downloads it, verifies its SHA-256, runs its "install", then removes itself.
set -euf
umask 077
version=${quoteShell(version)}
coordinator=${quoteShell(coordinatorUrl)}
sources=${quoteShell(sources.join('\n'))}
keys=${quoteShell(releaseKeys.join('\n'))}
choose() {
  case $(uname -m) in
${files.map(({ arch, sha256, bytes }) => `  ${UNAME_PATTERNS[arch]}) sum=${sha256} bytes=${bytes} ;;`).join('\n')}
  *)
    say "release $version has no agent for $(uname -m). Next: use another image, or publish an agent for it."
    exit 78
    ;;
  esac
}
${BODY}`
}

const BODY = `
say() { echo "muster-bootstrap: $*"; }
has() { command -v "$1" >/dev/null 2>&1; }
size() { if [ -f "$part" ]; then echo $(($(wc -c <"$part"))); else echo 0; fi; }

# Resumes the download. The file size limit stops a server that never stops sending.
fetch() (
  ulimit -f $((bytes / 512 + 1))
  if has curl; then
    curl -fsSL --max-redirs 5 --connect-timeout 20 --speed-limit 1024 --speed-time 60 -C - -o "$part" "$1"
  elif has wget; then
    q=-q
    if wget --version >/dev/null 2>&1; then q=-nv; fi
    wget $q -c -t 1 -T 60 -O "$part" "$1"
  else
    p=python3
    has $p || p=/usr/libexec/platform-python
    if ! has $p; then
      say "curl, wget and python3 are all missing. Next: use an image that has one of them."
      exit 1
    fi
    $p -c '
import os, sys, urllib.request as u
url, part = sys.argv[1:]
n = os.path.exists(part) and os.path.getsize(part)
try:
    r = u.urlopen(u.Request(url, headers={"Range": "bytes=%d-" % n} if n else {}), timeout=60)
    with open(part, "ab" if r.getcode() == 206 else "wb") as f:
        while True:
            b = r.read(65536)
            if not b: break
            f.write(b)
except Exception as e:
    sys.exit("python3: %s" % e)
' "$1" "$part"
  fi
)

matches() { [ "$(sha256sum <"$part" | cut -d ' ' -f 1)" = "$sum" ]; }

# Downloads and verifies the file from one URL.
get() {
  before=$(size)
  if [ "$before" -lt "$bytes" ]; then
    say "fetching $1 ($before of $bytes bytes already downloaded)"
    fetch "$1" || say "download failed with exit code $?"
  fi
  after=$(size)
  if [ "$after" -eq "$bytes" ] && matches; then return 0; fi
  if [ "$after" -ge "$bytes" ]; then
    say "refused: the file from $1 does not match $sum. Next: check whether it is modified in transit or at that URL."
    rm -f "$part"
  elif [ "$after" -eq "$before" ]; then
    # No progress: start over next time, in case the server cannot resume.
    rm -f "$part"
  fi
  return 1
}

download() {
  part=$work/$sum
  for source in $sources; do
    if get "$source/sha256/$sum"; then
      chmod 700 "$part"
      return 0
    fi
  done
  say "could not download the agent. Next: check that this machine can reach $coordinator (DNS, routes, proxy, clock)."
  return 1
}

configured() { grep -q '^[[:space:]]*coordinator[[:space:]]*=' "$root/etc/muster/agent.conf" 2>/dev/null; }
# The manifest shows whether an install was interrupted.
present() { [ -x "$agent" ] && grep -q '"isComplete": *true' "$root/usr/lib/muster/manifest.json" 2>/dev/null; }

install_with() {
  set -- "$1" install --root "$root/" --coordinator "$coordinator"
  if [ -n "$keys" ]; then
    echo "$keys" >"$work/release.keys"
    set -- "$@" --release-key "$work/release.keys"
  fi
  if [ -z "$root" ] && [ -d /run/systemd/system ]; then set -- "$@" --start; fi
  code=0
  "$@" || code=$?
  case $code in
  0) say "installed" ;;
  126 | 127) say "the agent cannot run here ($code). Next: use an image with glibc 2.28 or newer (EL 8, Debian 10)." ;;
  *) say "the install failed with exit code $code; see the lines above" ;;
  esac
  return $code
}

attempt() {
  if present; then
    install_with "$agent"
  elif download; then
    say "installing muster-agent $version"
    install_with "$part"
  else
    return 1
  fi
}

finish() {
  rm -rf "$work" "$root${UNIT_FILE}" "$root${DROP_IN_FILE}"
  rmdir "$root${folderOf(DROP_IN_FILE)}" 2>/dev/null || :
  if [ -z "$root" ] && [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi
  exit 0
}

main() {
  root=\${1:-/}
  root=\${root%/}
  tries=\${2:-0}
  work=$root${WORK_FOLDER}
  agent=$root/usr/lib/muster/muster-agent
  mkdir -p "$work"
  chmod 700 "$work"
  if present && configured; then
    say "the agent is already installed, nothing to do"
    finish
  fi
  choose
  pause=5
  until attempt; do
    tries=$((tries - 1))
    if [ $tries -eq 0 ]; then
      say "giving up. Next: fix the problem above and run this again."
      exit 75
    fi
    # Add jitter, so that machines that started together do not retry together.
    random=$(od -An -N2 -tu2 /dev/urandom 2>/dev/null) || random=0
    seconds=$((pause + random % pause))
    say "trying again in $seconds s"
    sleep $seconds
    pause=$((pause < 150 ? pause * 2 : 300))
  done
  finish
}
main "$@"
`
