import type { Mesh, TraceEntry } from '@muster/mesh/mesh.ts'
import { Refusal } from '@muster/runtime/control/control-error.ts'
import type { ControlClient } from '@muster/runtime/control/serve-client.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { listenForChange } from './changes.ts'
import { membersMessage, servicesMessage, traceMessage, withoutAges } from './cluster-messages.ts'
import type { ControlRequest, MembersMessage, ServicesMessage } from './messages.ts'

/** Minimum time between two messages to one client. */
const MIN_INTERVAL_MS = 200
/** Refresh interval for clients that display ages. */
const AGE_REFRESH_INTERVAL_MS = 5_000
/** Maximum number of trace entries buffered for a slow client. The oldest are dropped. */
const MAX_WAITING_ENTRIES = 1_000

/** Access to this machine's current mesh. */
export interface MeshSource {
  /** Returns undefined while the machine is not in a cluster. */
  readonly mesh: () => Mesh | undefined
  /** Calls the listener when the mesh changes or is replaced. @returns a function that unsubscribes */
  readonly onChange: (listener: () => void) => () => void
}

interface ClusterHandlerDeps {
  readonly clock: Clock
  readonly cluster: MeshSource
}

type RequestOf<A extends ControlRequest['command']> = Extract<ControlRequest, { command: A }>

/** Streams the cluster's services. @throws {Refusal} no-cluster */
export function sendServices(agent: ClusterHandlerDeps, request: RequestOf<'services'>, client: ControlClient) {
  return sendState(agent, (mesh) => servicesMessage(mesh, request.service), request.follow, client)
}

/** Streams the cluster's members. @throws {Refusal} no-cluster */
export function sendMembers(agent: ClusterHandlerDeps, { follow }: RequestOf<'members'>, client: ControlClient) {
  return sendState(agent, membersMessage, follow, client)
}

/** Sends the state now and after each change. A slow client may miss intermediate states, but never the latest. */
async function sendState(
  { cluster, clock }: ClusterHandlerDeps,
  messageOf: (mesh: Mesh) => ServicesMessage | MembersMessage,
  follow: RequestOf<'members'>['follow'],
  { send, signal }: ControlClient,
): Promise<void> {
  const change = listenForChange(cluster.onChange)
  try {
    let sent = ''
    for (;;) {
      const message = messageOf(meshOf(cluster))
      const text = withoutAges(message)
      if (follow === 'ages' || text !== sent) await send(message)
      sent = text
      if (follow === 'no') return
      await change.wait(clock, follow === 'ages' ? AGE_REFRESH_INTERVAL_MS : undefined, signal)
      await clock.sleep(MIN_INTERVAL_MS, signal)
    }
  } finally {
    change.stop()
  }
}

/** Sends the entries so far, then new ones. @throws {Refusal} no-cluster */
export async function sendTrace(
  { cluster, clock }: ClusterHandlerDeps,
  { follow }: RequestOf<'trace'>,
  { send, signal }: ControlClient,
): Promise<void> {
  const mesh = meshOf(cluster)
  const waiting: TraceEntry[] = []
  const change = listenForChange((notify) => {
    const stopTrace = mesh.onTrace((entry) => {
      waiting.push(entry)
      if (waiting.length > MAX_WAITING_ENTRIES) waiting.shift()
      notify()
    })
    const stopChange = cluster.onChange(() => {
      if (cluster.mesh() !== mesh) notify()
    })
    return () => {
      stopTrace()
      stopChange()
    }
  })
  try {
    await send(traceMessage(mesh, mesh.trace()))
    while (follow !== 'no') {
      await change.wait(clock, undefined, signal)
      if (waiting.length > 0) await send(traceMessage(mesh, waiting.splice(0)))
      if (cluster.mesh() !== mesh) throw new Refusal('no-cluster', `the machine has left cluster ${mesh.cluster}`)
    }
  } finally {
    change.stop()
  }
}

function meshOf({ mesh }: MeshSource): Mesh {
  const found = mesh()
  if (found !== undefined) return found
  throw new Refusal(
    'no-cluster',
    `the agent (process ${process.pid}) is not in a cluster`,
    'To join one, add a [muster] section to the user-data or context, or create /etc/muster/join.conf.',
  )
}
