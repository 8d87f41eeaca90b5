import type { MoveRequest } from '@muster/protocol/wire/clusters/assignments.ts'
import { Refusal } from '@muster/runtime/control/control-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { AgentCluster } from '../agent/agent-cluster.ts'
import type { Assignments } from '../assignment/assignment-service.ts'
import { listenForChange } from './changes.ts'
import type { MoveMessage } from './messages.ts'

/** The parts of the agent that a move request needs. */
interface MovingAgent {
  readonly clock: Clock
  readonly cluster: Pick<AgentCluster, 'membership' | 'assignments'>
}

/** How long to wait for the cloud agent's response. The request stays pending after this timeout. */
const RESPONSE_TIMEOUT_MS = 5_000

/**
 * Requests a move of this worker and waits briefly for the cloud agent's response.
 * @param request - undefined withdraws the request
 * @throws {Refusal} not-a-worker, no-cluster
 */
export async function handleMove(
  { clock, cluster: { membership, assignments } }: MovingAgent,
  request: MoveRequest | undefined,
  signal: AbortSignal,
): Promise<MoveMessage> {
  const mesh = membership.session()?.mesh
  const role = mesh?.membership()?.role
  if (role !== undefined && role !== 'worker') {
    const hint = 'The owner can move a fixed service by changing "clouds" in the definition.'
    throw new Refusal('not-a-worker', 'only workers can request a move, and this machine is not a worker', hint)
  }
  const wasRequested = assignments.record()?.move !== undefined
  await assignments.move(request)
  await waitForMoveStatus(assignments, clock, signal)
  const record = assignments.record()
  if (record === undefined) {
    const hint =
      'Only machines created by a cloud agent can be moved. If this one is new, try again after it has joined.'
    throw new Refusal('no-cluster', 'this machine is not managed by a cloud agent', hint)
  }
  const cluster = mesh?.definition()?.name ?? record.cluster
  return { type: 'move', move: record.move ?? null, wasRequested, cluster, isDraining: record.assignment.isDraining }
}

async function waitForMoveStatus(assignments: Assignments, clock: Clock, signal: AbortSignal): Promise<void> {
  const isOpen = () => {
    const { move, assignment } = assignments.record() ?? {}
    return move !== undefined && move.status === undefined && assignment?.isDraining === false
  }
  const until = clock.monotonic() + RESPONSE_TIMEOUT_MS
  const change = listenForChange(assignments.onChange)
  try {
    while (isOpen() && clock.monotonic() < until) await change.wait(clock, until - clock.monotonic(), signal)
  } finally {
    change.stop()
  }
}
