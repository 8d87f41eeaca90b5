import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { isRecord } from '@muster/protocol/encoding/json.ts'
import { requestDaemon } from '@muster/runtime/control/request-daemon.ts'

/** A machine that has joined the cluster, as reported by its own agent. */
export interface ClusterMachine {
  readonly pid: number
  readonly service: string
  readonly cloud: string
}

/** Protocol version of the agent's control socket. */
const CONTROL_VERSION = 1

/**
 * Lists the machines that are currently members. Queries each machine directly, so it works without the coordinator.
 */
export async function findMachines(machinesFolders: readonly string[]): Promise<readonly ClusterMachine[]> {
  const roots = await Promise.all(
    machinesFolders.map(async (machinesFolder) => {
      const names = await readdir(machinesFolder).catch(() => [])
      return names.map((name) => join(machinesFolder, name, 'root'))
    }),
  )
  const found = await Promise.all(roots.flat().map(inspectMachine))
  return found.filter((machine) => machine !== undefined)
}

async function inspectMachine(root: string): Promise<ClusterMachine | undefined> {
  const [status, members] = await Promise.all([queryAgent(root, 'status'), queryAgent(root, 'members')])
  const all = listIn(members, 'members')
  const self = all.find(({ isSelf }) => isSelf === true)
  const { pid } = status ?? {}
  if (self === undefined || typeof pid !== 'number') return undefined
  return { pid, service: String(self['service']), cloud: String(self['cloud']) }
}

/** Returns the first response message, or undefined if the agent is not running or not in a cluster. */
async function queryAgent(root: string, topic: 'status' | 'members'): Promise<Fields | undefined> {
  const { signal } = new AbortController()
  const socket = join(root, 'var/lib/muster/agent.sock')
  const request = { command: topic, follow: 'no' }
  const responses = requestDaemon(request, {
    ...{ socket, version: CONTROL_VERSION, signal },
    decode: (content: Fields) => ({ type: topic, content }),
    isLast: () => true,
  })
  try {
    for await (const { content } of responses) return content
  } catch {
    // The agent is starting or stopping.
  }
  return undefined
}

type Fields = Readonly<Record<string, unknown>>

/** Returns the objects in the array `value[key]`, or none if the value has another shape. */
function listIn(value: unknown, key: string): readonly Fields[] {
  const list = isRecord(value) ? value[key] : undefined
  return Array.isArray(list) ? list.filter(isRecord) : []
}
