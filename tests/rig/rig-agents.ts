import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Slot } from '@muster/mesh/mesh.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import type { RunningProgram } from '../program.ts'
import { until } from '../until.ts'
import type { RigHost } from './rig-host.ts'

/** The first agent's port on a host of a lab. */
const FIRST_PORT = 4100
const RESPONSE_LIMIT_MS = 120_000
const REPORTED_LOG_CHARS = 4000

/** A cloud agent of a rig. `address` is a multiaddr, and `seed` its private key as base64url. */
export interface RigAgent {
  readonly cloud: string
  readonly peer: string
  readonly address: string
  readonly seed: string
}

/** What the agents need to join a cluster. `coordinator` is a multiaddr. */
export interface AgentsCluster {
  readonly cluster: string
  readonly signedDefinition: string
  readonly coordinator: string
  readonly folder: string
}

/** A request to one cloud's agent. */
export type AgentsCommand =
  | ({ readonly type: 'start' } & RigAgent & AgentsCluster)
  | { readonly type: 'token'; readonly cloud: string; readonly slot: Slot }
  | { readonly type: 'expel'; readonly cloud: string; readonly peer: string }

/** The mesh nodes of real cloud agents, in one process. They admit and expel machines, but the test launches those. */
export interface RigAgents {
  /** @returns the join token, for `token` */
  send(command: AgentsCommand): Promise<string>
  stop(): Promise<void>
}

/** Chooses a key and a port for each cloud's agent, which the definition must name before they can start. */
export function planRigAgents(host: RigHost, clouds: readonly string[]): readonly RigAgent[] {
  return clouds.map((cloud, index) => {
    const seed = randomBytes(32)
    const address = `/ip4/${host.address}/tcp/${FIRST_PORT + index}`
    return { cloud, peer: createIdentity(seed).peer, address, seed: seed.toString('base64url') }
  })
}

/** Starts the process, without any agent yet. */
export function startRigAgents(host: Pick<RigHost, 'start'>, timeoutMs = RESPONSE_LIMIT_MS): RigAgents {
  const program = host.start(process.execPath, [join(import.meta.dirname, 'stand-in-agents.ts')], { isStdinOpen: true })
  const mutex = createMutex()
  let hasEnded = false
  program.child.on('close', () => {
    hasEnded = true
  })
  let sent = 0

  async function send(command: AgentsCommand): Promise<string> {
    const index = sent
    sent += 1
    program.child.stdin?.write(`${JSON.stringify(command)}\n`)
    const poll = () => {
      const response = program.stdout().split('\n').slice(0, -1)[index]
      if (response === undefined && hasEnded) throw new Error('the cloud agents have ended')
      return response
    }
    try {
      return await until(`the agent of ${command.cloud} to respond`, poll, { timeoutMs })
    } catch (cause) {
      throw new Error(`Command ${sent} (${command.type}) got no response. ${describeProcess(program)}`, { cause })
    }
  }

  return {
    send: (command) => mutex(() => send(command)),
    async stop() {
      await program.stop('SIGKILL')
    },
  }
}

/** Tells a process that has ended from one that never got a command, one that waits, and one that is stuck in the kernel. */
function describeProcess({ pid, child, stderr }: RunningProgram): string {
  const end = child.signalCode ?? child.exitCode
  const log = `Its log:\n${stderr().slice(-REPORTED_LOG_CHARS)}`
  if (end !== null) return `The process has ended with ${end}. ${log}`
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => {
    const read = (name: string) => readFileSync(`/proc/${pid}/task/${id}/${name}`, 'utf8').trim()
    return `${read('comm')} ${/^State:\s+(.*)/m.exec(read('status'))?.[1]} in ${read('wchan')}`
  })
  return `Its threads:\n${threads.join('\n')}\n${log}`
}
