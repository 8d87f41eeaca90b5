import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { askDaemon } from '@muster/runtime/control/ask-daemon.ts'
import type { WorldCloud } from './cloud.ts'

/** A machine that has joined the cluster, as its own agent tells it. */
export interface ClusterMachine {
  readonly root: string
  readonly pid: number
  readonly service: string
  readonly cloud: string
  /** Counts up when a place is filled anew. */
  readonly generation: number
  /** IP address of the loopback network that is this machine's own. */
  readonly address: string
  /** Members that it sees, itself included. */
  readonly members: number
}

/** Version of the messages at the control socket of an agent. */
const CONTROL_VERSION = 1

/** All machines of the clouds that are members now. Asks the machines themselves: it needs no coordinator. */
export async function findMachines(clouds: readonly WorldCloud[]): Promise<readonly ClusterMachine[]> {
  const roots = await Promise.all(
    clouds.map(async ({ machinesFolder }) => {
      const names = await readdir(machinesFolder).catch(() => [])
      return names.map((name) => join(machinesFolder, name, 'root'))
    }),
  )
  const found = await Promise.all(roots.flat().map(askMachine))
  return found.filter((machine) => machine !== undefined)
}

async function askMachine(root: string): Promise<ClusterMachine | undefined> {
  const [status, members] = await Promise.all([ask(root, 'status'), ask(root, 'members')])
  const all = listIn(members, 'members')
  const self = all.find(({ isSelf }) => isSelf === true)
  const { pid } = status ?? {}
  if (self === undefined || typeof pid !== 'number') return undefined
  const { service, cloud, generation, address } = self
  if (typeof address !== 'string') return undefined
  const alive = all.filter((one) => one['status'] === 'alive').length
  const place = { service: String(service), cloud: String(cloud), generation: Number(generation) }
  return { root, pid, ...place, address, members: alive }
}

/** The first message of an answer; undefined when the agent does not run yet, or is in no cluster. */
async function ask(root: string, topic: 'status' | 'members'): Promise<Fields | undefined> {
  const { signal } = new AbortController()
  const socket = join(root, 'var/lib/muster/agent.sock')
  const question = { ask: topic, follow: 'no' }
  const answers = askDaemon(question, {
    ...{ socket, version: CONTROL_VERSION, signal },
    decode: (content: Fields) => ({ type: topic, content }),
    isLast: () => true,
  })
  try {
    for await (const { content } of answers) return content
  } catch {
    // It is about to start or to end.
  }
  return undefined
}

type Fields = Readonly<Record<string, unknown>>

/** The records in a list of a JSON value; none when it has another form. */
function listIn(value: unknown, key: string): readonly Fields[] {
  const list = isRecord(value) ? value[key] : undefined
  return Array.isArray(list) ? list.filter(isRecord) : []
}

function isRecord(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
