import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { hasProgram, hasRoot } from '../capabilities.ts'
import { runTool } from '../image/run-tool.ts'
import { testImage } from '../image/test-image.ts'
import { startProgram } from '../program.ts'
import { until } from '../until.ts'
import { ENTER_GROUP, removeGroup } from './control-groups.ts'
import type { Machine, MachineLocation, MachineMaker, MachineParts, Seed } from './machine.ts'
import { offInTime } from './off-in-time.ts'
import { createSerialConsole, type SerialConsole } from './serial-console.ts'

/** Mounts the disk (an overlay on the image) and execs nspawn. All mounts and processes end with it. */
const BOOT = `group="$4"
${ENTER_GROUP}
mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/disk,workdir=$2/work" "$2/root"
stty cols 80 rows 25
exec systemd-nspawn --quiet --machine="$3" --directory="$2/root" --network-namespace-path="/run/netns/$4" \\
  --boot --capability=CAP_NET_ADMIN --console=interactive --register=no --keep-unit --resolv-conf=off --timezone=off --link-journal=no \\
  --bind-ro="$2/seed:/var/lib/cloud/seed"`

/**
 * Runs nspawn as PID 1 of a new PID namespace. The machine then cannot outlive nspawn, nspawn cannot outlive unshare,
 * and unshare cannot outlive the terminal that `script` provides.
 */
const UNSHARE = 'unshare --mount --propagation private --pid --fork --kill-child --mount-proc'
/** Shutdown usually takes a few seconds, but a service may use its full 100 s stop timeout. */
const SHUT_DOWN_LIMIT_MS = 180_000

/** Runs machines as containers with their own init. They share the host's kernel, but boot in seconds. */
export const nspawnMaker: MachineMaker = {
  kind: 'nspawn',
  missing() {
    if (!hasRoot()) return 'systemd-nspawn needs root'
    return hasProgram('systemd-nspawn') ? undefined : 'needs systemd-nspawn (Debian package systemd-container)'
  },
  async make(location, parts) {
    const image = await testImage(parts.variant)
    for (const folder of ['disk', 'work', 'root', 'seed']) mkdirSync(join(location.folder, folder), { recursive: true })
    const files = { '/etc/systemd/network/05-place.network': NETWORK, ...parts.files }
    for (const [path, text] of Object.entries(files)) {
      const file = join(location.folder, 'disk', path)
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, text, { mode: path.startsWith('/etc/systemd/') ? 0o644 : 0o600 })
    }
    writeSeed(location.folder, parts.seed)
    return createNspawnMachine(location, parts, image.layers)
  },
}

/**
 * Keeps the interface as the lab configured it. A container uses the host's kernel, and newer kernels reject the
 * address requests of Debian 12's networkd.
 */
const NETWORK = `[Match]
Name=eth0

[Network]
KeepConfiguration=yes
LinkLocalAddressing=no
IPv6AcceptRA=no
`

/** Without a seed its folder is empty, and cloud-init finds no datasource. */
function writeSeed(folder: string, seed: Seed | undefined): void {
  if (seed === undefined) return
  const noCloud = join(folder, 'seed/nocloud')
  mkdirSync(noCloud, { recursive: true })
  writeFileSync(join(noCloud, 'meta-data'), `instance-id: ${seed.instanceId}\n`)
  writeFileSync(join(noCloud, 'user-data'), seed.userData ?? '')
  writeFileSync(join(noCloud, 'network-config'), 'version: 2\nethernets: {}\n')
}

/** A machine that is on. */
interface Running {
  readonly console: SerialConsole
  /** Resolves when the machine is off. */
  readonly ended: Promise<unknown>
  /** PID of nspawn's parent. */
  readonly pid: number
}

function createNspawnMachine(location: MachineLocation, { name }: MachineParts, layers: readonly string[]): Machine {
  let running: Running | undefined
  const on = () => {
    if (running === undefined) throw new Error(`${name} is off`)
    return running
  }
  const off = async () => {
    running = undefined
    await removeGroup(location.namespace)
  }
  const cutPower = async () => {
    if (running === undefined) return
    const { ended, pid } = running
    killTree(pid)
    await ended
    await off()
  }
  location.atEnd(cutPower)
  return {
    name,
    address: location.address,
    console: () => on().console,
    async start() {
      if (running !== undefined) throw new Error(`${name} is on`)
      const folder = location.folder
      running = await boot(name, [layers.join(':'), folder, name, location.namespace], join(folder, 'pid'))
    },
    cutPower,
    async shutDown() {
      const { console, ended, pid } = on()
      for (const nspawn of childrenOf(pid)) process.kill(nspawn, 'SIGTERM')
      await offInTime({ name, console, ended, limitMs: SHUT_DOWN_LIMIT_MS, cutPower })
      await off()
    },
    async clone(parts) {
      const next = location.another(parts.name)
      await runTool('cp', ['-a', `${location.folder}/disk`, next.folder])
      for (const folder of ['work', 'root', 'seed']) mkdirSync(join(next.folder, folder), { recursive: true })
      writeSeed(next.folder, parts.seed)
      return createNspawnMachine(next, { name: parts.name, variant: 'baked' }, layers)
    },
  }
}

async function boot(name: string, args: readonly string[], pidFile: string): Promise<Running> {
  // `script` provides a terminal and hangs it up when this process exits, which also stops the machine.
  const quoted = args.map((arg) => `'${arg}'`).join(' ')
  const command = `echo $$ > '${pidFile}'; exec ${UNSHARE} sh -ec '${BOOT}' sh ${quoted}`
  writeFileSync(pidFile, '')
  const program = startProgram('script', ['-q', '-e', '-f', '-c', command, '/dev/null'], { isStdinOpen: true })
  const feed = createSerialConsole(name, (text) => program.child.stdin?.write(text))
  program.child.stdout?.on('data', (piece: string) => feed.receive(piece))
  program.ended.then(
    ({ code }) => feed.close(`the machine is off (${code})`),
    () => undefined,
  )
  const readPid = () => Number(readFileSync(pidFile, 'utf8')) || undefined
  const pid = await until(`${name} to be switched on`, () => {
    if (program.child.exitCode !== null) throw new Error(`${name} did not start:\n${program.stdout()}`)
    return readPid()
  })
  return { console: feed.console, ended: program.ended, pid }
}

/** Kills nspawn and its parent. */
function killTree(pid: number): void {
  for (const one of [...childrenOf(pid), pid]) {
    try {
      process.kill(one, 'SIGKILL')
    } catch {
      // It has already exited.
    }
  }
}

function childrenOf(pid: number): readonly number[] {
  try {
    const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
    return text
      .split(' ')
      .map(Number)
      .filter((child) => child > 1)
  } catch {
    return []
  }
}
