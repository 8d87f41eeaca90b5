import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Mirror } from '../image/mirror.ts'
import { type MirrorContents, startMirror } from '../image/mirror.ts'
import { type Ended, PROJECT_ROOT, type RunningProgram } from '../program.ts'
import { createLab, type LabHost } from '../rig/lab.ts'
import { until } from '../until.ts'
import type { Machine, MachineLocation, MachineMaker, MachineParts } from './machine.ts'
import { createReleases, type SiteReleases } from './releases.ts'

/** An isolated network with a coordinator, the owner's CLI, and machines. */
export interface Site<M extends Machine = Machine> {
  readonly coordinator: SiteCoordinator
  readonly releases: SiteReleases
  readonly programs: SitePrograms
  /** Starts the package mirror that the machines' apt sources name. */
  startMirror(contents: MirrorContents): Promise<Mirror>
  /** `muster` on a computer in this network, signed in as `alice`. */
  muster(args: readonly string[], stdin?: string): Promise<Ended>
  /** Like `muster`, but expects success. @throws if the exit code is not 0 */
  musterDone(args: readonly string[], stdin?: string): Promise<string>
  /** Runs another program on the same computer. */
  onLaptop(program: string, args: readonly string[]): Promise<Ended>
  /** Creates a machine, powered off. */
  machine(parts: MachineParts): Promise<M>
  /** Stops and removes everything. Safe to call at any time, and more than once. */
  remove(): Promise<void>
}

/** The paths of the CLI and the coordinator. A test may change one, which takes effect when it next starts. */
export interface SitePrograms {
  muster: string
  coordinator: string
}

/** `muster-coordinator serve` in the network of a site. */
export interface SiteCoordinator {
  /** Where machines find it. */
  readonly url: string
  start(): Promise<void>
  /** Stops the coordinator and keeps its data. */
  stop(): Promise<void>
}

const PORT = 8080
const PASSWORD = 'a long enough password'
const START_LIMIT_MS = 300_000

/** A script that checks whether the coordinator is ready. */
const CHECK_READY = `const url = process.argv[1] + '/readyz'
fetch(url, { signal: AbortSignal.timeout(5000) }).then((answer) => process.exit(answer.ok ? 0 : 1), () => process.exit(1))`

const SIGN_UP = `const [url, login, password] = process.argv.slice(1)
const headers = { 'content-type': 'application/json', origin: url }
const body = JSON.stringify({ login, password })
fetch(url + '/api/v2/accounts', { method: 'POST', headers, body }).then(async (answer) => {
  if (!answer.ok) console.error(answer.status, await answer.text())
  process.exit(answer.ok ? 0 : 1)
})`

/**
 * Creates a site and starts its coordinator, which serves this checkout's agent to stock images.
 *
 * @param bin - the folder with the CLI and the coordinator
 */
export async function createSite<M extends Machine>(
  maker: MachineMaker<M>,
  bin = join(PROJECT_ROOT, 'bin'),
): Promise<Site<M>> {
  const programs = { muster: join(bin, 'muster'), coordinator: join(bin, 'muster-coordinator') }
  sweepFolders()
  const folder = mkdtempSync(join(tmpdir(), `muster-site-${process.pid}-`))
  const lab = createLab([{ name: 'site' }])
  const stops: (() => Promise<void>)[] = []
  let removal: Promise<void> | undefined
  const remove = () => {
    removal ??= removeAll([
      ...stops.reverse(),
      lab.remove,
      async () => rmSync(folder, { recursive: true, force: true }),
    ])
    return removal
  }
  try {
    const laptop = lab.addHost('site', 'desk')
    const releases = await createReleases(folder)
    const coordinator = createCoordinator(laptop, programs, folder)
    stops.push(() => coordinator.stop())
    const muster = createCommandLine(laptop, programs, coordinator.url, join(folder, 'config'))
    const musterDone = async (args: readonly string[], stdin?: string) => {
      const { code, stdout, stderr } = await muster(args, stdin)
      if (code !== 0) throw new Error(`muster ${args.join(' ')} ended with ${code}: ${stdout}${stderr}`)
      return stdout
    }
    await coordinator.start()
    await runNode(laptop, SIGN_UP, [coordinator.url, 'alice', PASSWORD])
    await musterDone(['login', '--login', 'alice', '--password-stdin'], `${PASSWORD}\n`)
    const location = (name: string): MachineLocation => {
      const host = lab.addHost('site', name)
      const own = join(folder, name)
      mkdirSync(own)
      return {
        namespace: host.namespace,
        address: host.address,
        gateway: '10.77.1.1',
        folder: own,
        another: location,
        atEnd: (stop) => stops.push(stop),
      }
    }
    const machine = (parts: MachineParts) => maker.make(location(parts.name), parts)
    const onLaptop: Site['onLaptop'] = (program, args) => laptop.start(program, args).ended
    const mirrorOf = async (contents: MirrorContents) => {
      const mirror = await startMirror(lab.gatewayOf('site'), contents)
      stops.push(mirror.remove)
      return mirror
    }
    return { coordinator, releases, programs, startMirror: mirrorOf, muster, musterDone, onLaptop, machine, remove }
  } catch (error) {
    await remove()
    throw error
  }
}

/** Runs every step, even if some fail. @throws the first error */
async function removeAll(steps: readonly (() => Promise<void>)[]): Promise<void> {
  const failures: unknown[] = []
  for (const step of steps) await step().catch((error: unknown) => failures.push(error))
  if (failures.length > 0) throw failures[0]
}

/** Removes the folders of test runs that were killed. */
export function sweepFolders(parent = tmpdir()): void {
  for (const name of readdirSync(parent)) {
    const pid = /^muster-site-(\d+)-/.exec(name)?.[1]
    if (pid !== undefined && !existsSync(`/proc/${pid}`)) rmSync(join(parent, name), { recursive: true, force: true })
  }
}

function createCoordinator(laptop: LabHost, programs: SitePrograms, folder: string): SiteCoordinator {
  const url = `http://${laptop.address}:${PORT}`
  const args = [
    'serve',
    ...['--registration', 'open'],
    ...['--listen', `${laptop.address}:${PORT}`],
    ...['--data', join(folder, 'coordinator')],
    ...['--public-url', url],
    ...['--mesh-listen', `/ip4/${laptop.address}/tcp/4001`],
    ...['--dist-dir', join(folder, 'dist')],
  ]
  let program: RunningProgram | undefined
  return {
    url,
    async start() {
      if (program !== undefined) return
      const started = laptop.start(programs.coordinator, args)
      program = started
      const poll = async () => {
        if (started.child.exitCode !== null) throw new Error(`the coordinator ended:\n${started.stderr()}`)
        const requested = await laptop.start(process.execPath, ['-e', CHECK_READY, url]).ended
        return requested.code === 0 ? true : undefined
      }
      await until('the coordinator to be ready', poll, { timeoutMs: START_LIMIT_MS })
    },
    async stop() {
      await program?.stop()
      program = undefined
    },
  }
}

function createCommandLine(laptop: LabHost, programs: SitePrograms, url: string, config: string): Site['muster'] {
  const env = { XDG_CONFIG_HOME: config, XDG_STATE_HOME: config, MUSTER_SERVER: url, MUSTER_TOKEN: '' }
  return (args, stdin = '') => laptop.start(programs.muster, args, { env, stdin }).ended
}

async function runNode(host: LabHost, script: string, args: readonly string[]): Promise<void> {
  const { code, stderr } = await host.start(process.execPath, ['-e', script, ...args]).ended
  if (code !== 0) throw new Error(`a script on ${host.name} ended with ${code}: ${stderr}`)
}
