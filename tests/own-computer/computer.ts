import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, copyFileSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { SHIPPED_PROGRAMS } from '@muster/packaging/shipped-program.ts'
import { type Mirror, startMirror } from '../image/mirror.ts'
import { PROJECT_ROOT, type ProgramOptions, type RunningProgram, startProgram } from '../program.ts'
import { ip, sweepNamespaces } from '../rig/namespaces.ts'
import { openWindow } from '../rig/window.ts'
import { type Coordinator, type CoordinatorOptions, startCoordinator } from '../running/coordinator.ts'
import { freePort } from '../running/free-port.ts'
import { type DownloadFault, publishImages, setDownloadFault } from './image-mirror.ts'

/**
 * The computer of Ada, an ordinary user who has Muster, QEMU and ssh, but no access to KVM. She and her VMs reach
 * nothing but a mirror. Disposing of it kills all of her processes.
 */
export interface Computer extends AsyncDisposable {
  readonly home: string
  /** The first folder in her PATH. Tests may add programs. */
  readonly bin: string
  /** A script that runs its arguments as Ada, or else a shell. */
  readonly shell: string
  readonly namespace: string
  /** Serves Debian's packages and stock images. */
  readonly mirror: Mirror
  /** Starts a command line in her home. Signals reach the last command if it begins with `exec`. */
  start(command: string, input?: Pick<ProgramOptions, 'stdin' | 'isStdinOpen'>): RunningProgram
  /** Runs a command line in her home. @returns its standard output, trimmed @throws if it fails */
  run(command: string): Promise<string>
  /** Writes a file of hers, and its folders. @param path - relative to her home */
  write(path: string, text: string): Promise<void>
  /** Sets what goes wrong with later requests for a stock image. */
  setDownloadFault(fault: DownloadFault): void
  /** Makes a port of her loopback reachable under the same number for this process and its browsers. */
  expose(port: number): Promise<void>
  /** Starts a coordinator on her loopback, and exposes it. */
  startCoordinator(options?: CoordinatorOptions): Promise<Coordinator>
}

/** What a computer has. */
export interface ComputerOptions {
  /** The Debian packages that its VMs can install. @default SHARING_PACKAGES */
  readonly packages?: readonly string[]
  /** Whether its stock images can drive a screen. @default false */
  readonly hasGraphics?: boolean
  /** Whether the CLI and the coordinator run from sources. @default true without MUSTER_PROGRAMS, or with MUSTER_FROM_SOURCES=1 */
  readonly isFromSources?: boolean
}

/** What a VM needs to share folders. */
export const SHARING_PACKAGES: readonly string[] = ['sshfs', 'sudo', 'rsync']

const UID = 1500

/** Removes the computer when its input closes, and so also if the test is killed. VMs would otherwise run forever. */
const CLEAN_UP = `cat
while pids=$(ip netns pids "$0") && [ -n "$pids" ]; do kill -KILL $pids; sleep 0.1; done
ip netns delete "$0"
rm -rf "$1"`

let computerCount = 0

/** Creates the computer. Its Linux programs come from MUSTER_PROGRAMS, or else are built. */
export async function createComputer(options: ComputerOptions = {}): Promise<Computer> {
  const built = process.env['MUSTER_PROGRAMS'] || undefined
  const isFromSources = options.isFromSources ?? (built === undefined || process.env['MUSTER_FROM_SOURCES'] === '1')
  await using setup = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'muster-pc-'))
  const namespace = `muster-${process.pid}-${computerCount++}-computer`
  setup.use(startCleaner(namespace, folder))
  sweepNamespaces()
  ip([`netns add ${namespace}`])
  ip(['link set lo up'], namespace)
  const mirror = await startMirror(namespace, { bookworm: options.packages ?? SHARING_PACKAGES })
  setup.defer(() => mirror.remove())
  await publishImages(mirror, options.hasGraphics)
  createAccount(folder)
  await installMuster(folder, built, isFromSources)
  const shell = join(folder, 'shell')
  writeFileSync(shell, shellScript(folder, namespace, mirror), { mode: 0o755 })

  const resources = setup.move()
  const startAsRoot: typeof startProgram = (program, args, programOptions) =>
    startProgram('nsenter', [`--net=/run/netns/${namespace}`, program, ...args], programOptions)
  const start: Computer['start'] = (command, input) => startProgram(shell, ['sh', '-ec', command], input)
  const run = async (command: string, stdin = '') => {
    const { code, stdout, stderr } = await start(command, { stdin }).ended
    if (code !== 0) throw new Error(`${command}\nended with ${code}:\n${stdout}${stderr}`)
    return stdout.trim()
  }
  const expose = async (port: number) => {
    const tunnel = await openWindow({ start: startAsRoot }, port, join(folder, `port-${port}`), port)
    resources.defer(() => tunnel.close())
  }
  return {
    home: join(folder, 'home'),
    bin: join(folder, 'bin'),
    shell,
    namespace,
    mirror,
    start,
    run: (command) => run(command),
    write: async (path, text) => void (await run(`mkdir -p "$(dirname '${path}')"; cat > '${path}'`, text)),
    setDownloadFault: (fault) => setDownloadFault(mirror, fault),
    expose,
    async startCoordinator(overrides) {
      const port = overrides?.port ?? (await freePort())
      await expose(port)
      const programs = isFromSources ? '' : join(folder, 'programs')
      const coordinator = await startCoordinator({ programs, ...overrides, port, start: startAsRoot })
      resources.defer(() => coordinator.stop())
      return coordinator
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  }
}

function startCleaner(namespace: string, folder: string): AsyncDisposable {
  const cleaner = spawn('sh', ['-c', CLEAN_UP, namespace, folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  const exited = once(cleaner, 'exit')
  return {
    async [Symbol.asyncDispose]() {
      cleaner.stdin.end()
      await exited
    },
  }
}

function createAccount(folder: string): void {
  chmodSync(folder, 0o755)
  for (const name of ['home', 'compiled']) {
    mkdirSync(join(folder, name))
    chownSync(join(folder, name), UID, UID)
  }
  // OpenSSH takes the home folder from the account rather than from $HOME.
  writeFileSync(join(folder, 'passwd'), `root:x:0:0::/root:/bin/sh\nada:x:${UID}:${UID}::${folder}/home:/bin/bash\n`)
}

/** The programs are copied and the checkout is mounted, because they may be in a folder that only root can enter. */
async function installMuster(folder: string, built: string | undefined, isFromSources: boolean): Promise<void> {
  for (const name of ['bin', 'programs']) mkdirSync(join(folder, name))
  for (const { name } of SHIPPED_PROGRAMS) {
    if (name === 'muster' && isFromSources) continue
    const program = built === undefined ? (await cachedBuild({ name })).file : join(built, name)
    copyFileSync(program, join(folder, 'programs', name))
  }
  copyFileSync(process.execPath, join(folder, 'bin/node'))
  const command = isFromSources
    ? `env NODE_COMPILE_CACHE=${folder}/compiled ${folder}/bin/node /mnt/cli/src/main.ts`
    : `${folder}/programs/muster`
  writeFileSync(join(folder, 'bin/muster'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 })
}

function shellScript(folder: string, namespace: string, mirror: Mirror): string {
  return `#!/bin/sh
[ $# -gt 0 ] || set -- bash
exec nsenter --net=/run/netns/${namespace} unshare --mount --uts sh -ec '
  echo laptop > /proc/sys/kernel/hostname
  mount --bind "$0/passwd" /etc/passwd
  mount --bind -o ro "${PROJECT_ROOT}" /mnt
  cd "$0/home"
  exec setpriv --reuid ${UID} --regid ${UID} --clear-groups \\
    env -i HOME="$0/home" USER=ada LANG=C.UTF-8 TERM="$TERM" PATH="$0/bin:/usr/bin:/bin" \\
    MUSTER_PROGRAMS="$0/programs" MUSTER_IMAGE_MIRROR=${mirror.url} "$@"' '${folder}' "$@"
`
}
