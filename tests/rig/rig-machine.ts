import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { FILES } from '@muster/mesh/storage/stored-files.ts'
import { requestAgent } from '@muster/vm-agent/control/control-client.ts'
import type { MembersMessage, ServicesMessage, TraceLine } from '@muster/vm-agent/control/messages.ts'
import { PROJECT_ROOT, type RunningProgram } from '../program.ts'
import type { RigHost } from './rig-host.ts'

/** The resolver for names under `service.muster`, in the host's own network. */
export const DNS_ADDRESS = '127.0.0.53'

/** A machine's slot in its cluster. */
export interface RigSlot {
  readonly service: string
  readonly cloud: string
  readonly slot: number
  readonly generation: number
}

/** A machine of a cluster: `muster-agent run` on a host, with a root directory of its own. */
export interface RigMachine {
  readonly name: string
  readonly host: RigHost
  readonly root: string
  readonly slot: RigSlot
  program(): RunningProgram
  start(): void
  /** `kill -9`. */
  kill(): Promise<void>
  /** Stops it gracefully and waits for it to exit. */
  stop(): Promise<void>
  /** Members as reported by its control socket. Undefined while the socket does not respond. */
  members(): Promise<MembersMessage | undefined>
  services(): Promise<ServicesMessage | undefined>
  trace(): Promise<readonly TraceLine[]>
  /** Calls the listener for each new trace entry until the signal aborts or the agent exits. */
  followTrace(listener: (entry: TraceLine) => void, signal: AbortSignal): Promise<void>
  /** Deletes its stored peers. The agent must be stopped. */
  forgetPeers(): void
}

/** Additions to a machine's configuration. */
export interface MachineExtras {
  /** For `muster-agent run`. */
  readonly flags?: readonly string[]
  /** Lines for the `[muster]` section. */
  readonly settings?: string
}

/** Options for creating a machine. */
export interface RigMachineParts extends MachineExtras {
  readonly host: RigHost
  readonly slot: RigSlot
  readonly folder: string
  readonly cluster: string
  /** The `[muster]` section. */
  readonly section: string
  /** Program and first arguments. @default the launcher of this checkout */
  readonly agent?: readonly string[]
}

const REQUEST_TIMEOUT_MS = 60_000

/** Writes its join file and starts it. */
export function createRigMachine(parts: RigMachineParts): RigMachine {
  const { host, slot, folder } = parts
  const root = join(folder, host.name)
  const stateDirectory = join(root, 'var/lib/muster')
  const at = { runtimeDirectory: join(root, 'run/muster'), stateDirectory }
  mkdirSync(join(root, 'etc/muster'), { recursive: true })
  writeFileSync(join(root, 'etc/muster/join.conf'), parts.section + (parts.settings ?? ''), {
    mode: 0o600,
  })
  const [program = '', ...leading] = parts.agent ?? [join(PROJECT_ROOT, 'bin/muster-agent')]
  const dns = ['--dns-listen', `${DNS_ADDRESS}:53`]
  const args = [...leading, 'run', '--root', root, '--console', 'none', ...dns, ...(parts.flags ?? [])]
  let running = host.start(program, args)

  /** Returns the first response, or undefined while the agent is starting or frozen. */
  const first = async <T>(request: (signal: AbortSignal) => AsyncGenerator<T>): Promise<T | undefined> => {
    try {
      for await (const response of request(AbortSignal.timeout(REQUEST_TIMEOUT_MS))) return response
    } catch {
      if (running.child.exitCode !== null) throw new Error(`the agent of ${host.name} ended:\n${running.stderr()}`)
    }
    return undefined
  }

  return {
    name: host.name,
    host,
    root,
    slot,
    program: () => running,
    start() {
      running = host.start(program, args)
    },
    async kill() {
      await running.stop('SIGKILL')
    },
    async stop() {
      await running.stop()
    },
    members: () => first((signal) => requestAgent(at, { command: 'members', follow: 'no' }, signal)),
    services: () => first((signal) => requestAgent(at, { command: 'services', follow: 'no' }, signal)),
    async trace() {
      const reported = await first((signal) => requestAgent(at, { command: 'trace', follow: 'no' }, signal))
      return reported?.entries ?? []
    },
    async followTrace(listener, signal) {
      for await (const { entries } of requestAgent(at, { command: 'trace', follow: 'changes' }, signal)) {
        for (const entry of entries) listener(entry)
      }
    },
    forgetPeers() {
      rmSync(join(stateDirectory, 'mesh', parts.cluster, FILES.remembered), { force: true })
    },
  }
}
