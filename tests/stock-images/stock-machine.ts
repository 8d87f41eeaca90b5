import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { bundleEntry } from '@muster/vm-agent/test/bundled-entry.ts'
import { findBuiltProgram, findStandaloneNode } from '../built-program.ts'
import { type Mirror, startMirror } from '../image/mirror.ts'
import type { Release } from '../image/recipe.ts'
import type { MachineLocation, MachineParts } from '../machines/machine.ts'
import { type Container, makeContainer } from '../machines/nspawn-machine.ts'
import { type Ended, PROJECT_ROOT } from '../program.ts'
import { createLab, type LabHost } from '../rig/lab.ts'
import { until } from '../until.ts'

/** Options for `startStockMachine`. */
export interface StockOptions
  extends Pick<MachineParts, 'release' | 'installed' | 'files' | 'binds' | 'writableBinds'> {
  /** The Debian packages that the mirror offers. @default none */
  readonly packages?: readonly string[]
  /** For cloud-init. @default a cloud-config that changes nothing */
  readonly userData?: string
  /** Whether to wait until cloud-init has finished. @default true */
  readonly shouldWait?: boolean
}

/** A booted stock image without a coordinator. It has the `muster-agent` executable, but not its service. */
export interface StockMachine extends AsyncDisposable {
  readonly machine: Container
  readonly mirror: Mirror
  /** Another computer in the machine's network. */
  readonly laptop: LabHost
  readonly run: Container['run']
  /** Like `run`, but returns the trimmed output. @throws if the exit code is not 0 */
  must(script: string): Promise<string>
  /** Runs `muster-agent apply` on a context. */
  apply(context: string, ...flags: readonly string[]): Promise<Ended>
  /** Applies a context and a setup as if a cloud agent had assigned them. */
  applySetup(context: string, setup: MachineSetup): Promise<{ outcome: string; reasons: string[] }>
  /** Waits until cloud-init has finished, for example after a restart. */
  booted(): Promise<void>
  /** Boots another machine with the same options, in the same network. */
  addMachine(name: string, userData?: string): Promise<StockMachine>
  /** Removes the network and all its machines. */
  remove(): Promise<void>
}

const AGENT = '/opt/muster-agent'
const CHECKOUT = '/opt/checkout'
const BOOT_LIMIT_MS = 600_000
/** The image has no locales, and cloud-init would report that as an error. */
const PLAIN_USER_DATA = '#cloud-config\nlocale: C.UTF-8\n'
/** Without an owner who can log in, leaving a context would keep its administrators. No context touches this file. */
const ADD_OWNER = 'mkdir -p -m 700 /root/.ssh; echo ssh-ed25519 AAAAowner > /root/.ssh/authorized_keys2'

/** Boots a stock Debian in its own network, with a package mirror. */
export async function startStockMachine(options: StockOptions = {}): Promise<StockMachine> {
  const { packages = [], userData = PLAIN_USER_DATA, shouldWait = true, ...parts } = options
  const release: Release = options.release ?? 'bookworm'
  const folder = mkdtempSync(join(tmpdir(), `muster-site-${process.pid}-`))
  const lab = createLab([{ name: 'site' }])
  const stops: (() => Promise<void>)[] = [async () => rmSync(folder, { recursive: true, force: true }), lab.remove]
  const remove = async () => {
    for (const stop of stops.splice(0).reverse()) await stop()
  }
  try {
    const mirror = await startMirror(lab.gatewayOf('site'), { [release]: packages })
    stops.push(mirror.remove)
    const laptop = lab.addHost('site', 'desk')
    const addMachine = async (name: string, ownData = userData): Promise<StockMachine> => {
      const { namespace, address } = lab.addHost('site', name)
      const location: MachineLocation = {
        namespace,
        address,
        gateway: '10.77.1.1',
        folder: join(folder, name),
        another: () => {
          throw new Error('this machine cannot be cloned')
        },
        atEnd: (stop) => stops.push(stop),
      }
      const binds = {
        [AGENT]: await findBuiltProgram('muster-agent'),
        [CHECKOUT]: PROJECT_ROOT,
        '/opt/node': await findStandaloneNode(),
        ...parts.binds,
      }
      const seed = { instanceId: `${name}-1`, userData: ownData }
      const machine = await makeContainer(location, { ...parts, name, variant: 'stock', release, seed, binds })
      const stock = {
        ...commandsOf(machine),
        machine,
        mirror,
        laptop,
        addMachine,
        remove,
        [Symbol.asyncDispose]: remove,
      }
      await machine.start()
      await waitUntilSucceeds(machine, 'test -S /run/dbus/system_bus_socket')
      await stock.must(`ln -s ${AGENT} /usr/local/bin/`)
      await stock.must(ADD_OWNER)
      if (shouldWait) await stock.booted()
      return stock
    }
    return await addMachine('stock')
  } catch (error) {
    await remove()
    throw error
  }
}

const bundles = new Map<string, string>()

/** Returns the command that runs one of the checkout's scripts in a machine, as a bundle, which starts much faster. */
export function commandFor(script: string): string {
  const bundle = bundles.getOrInsertComputed(script, bundleEntry)
  return `NODE_COMPILE_CACHE=/opt/compiled /opt/node ${join(CHECKOUT, relative(PROJECT_ROOT, bundle))}`
}

function commandsOf(machine: Container): Pick<StockMachine, 'run' | 'must' | 'apply' | 'applySetup' | 'booted'> {
  return {
    run: machine.run,
    async must(script) {
      const { code, stdout, stderr } = await machine.run(script)
      if (code !== 0) throw new Error(`${script} ended with ${code}:\n${stdout}${stderr}`)
      return stdout.trim()
    },
    apply: (context, ...flags) =>
      machine.run(`cat > /root/context.txt && muster-agent apply ${flags.join(' ')} /root/context.txt`, {
        stdin: context,
      }),
    async applySetup(text, setup) {
      const script = commandFor(join(import.meta.dirname, 'apply-setup.ts'))
      const { stdout, stderr } = await machine.run(script, { stdin: JSON.stringify({ text, setup }) })
      if (stdout === '') throw new Error(stderr)
      return JSON.parse(stdout)
    },
    booted: () => waitUntilSucceeds(machine, 'test -e /run/cloud-init/result.json'),
  }
}

async function waitUntilSucceeds(machine: Container, script: string): Promise<void> {
  const poll = async () => ((await machine.run(script).catch(() => undefined))?.code === 0 ? true : undefined)
  await until(`${machine.name} to boot`, poll, { timeoutMs: BOOT_LIMIT_MS }).catch((error: unknown) => {
    throw new Error(`${machine.name} did not boot:\n${machine.console().text().slice(-3_000)}`, { cause: error })
  })
}
