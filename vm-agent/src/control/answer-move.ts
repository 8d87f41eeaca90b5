import type { MoveWish } from '@muster/protocol/wire/assignments.ts'
import { Refusal } from '@muster/runtime/control/control-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { AgentCluster } from '../agent/agent-cluster.ts'
import type { Assignments } from '../assignment/assignment-service.ts'
import { listenForChange } from './changes.ts'
import type { MoveMessage } from './questions.ts'

/** The running agent, as far as a request to be moved needs it. */
interface MovingAgent {
  readonly clock: Clock
  readonly cluster: Pick<AgentCluster, 'membership' | 'assignments'>
}

/** A cloud agent that is there answers at once. The request stands without its answer, too. */
const ANSWER_LIMIT_MS = 5_000

/**
 * Asks for this worker to be moved, and waits a moment for the answer of its cloud agent.
 *
 * @param wish - undefined withdraws the request
 * @throws {Refusal} not-a-worker, no-cluster
 */
export async function answerMove(
  { clock, cluster: { membership, assignments } }: MovingAgent,
  wish: MoveWish | undefined,
  signal: AbortSignal,
): Promise<MoveMessage> {
  const mesh = membership.session()?.mesh
  const role = mesh?.membership()?.role
  if (role !== undefined && role !== 'worker') {
    const hint = 'Its owner moves a fixed service: muster cluster deploy with --on.'
    throw new Refusal('not-a-worker', 'only workers can ask to be moved, and this machine is not one', hint)
  }
  const wasAsking = assignments.record()?.move !== undefined
  await assignments.move(wish)
  await waitForAnswer(assignments, clock, signal)
  const record = assignments.record()
  if (record === undefined) {
    const hint =
      'Only machines that a cloud agent has made can be moved. If this one is new, try again when it has joined.'
    throw new Refusal('no-cluster', 'no cloud agent looks after this machine', hint)
  }
  const cluster = mesh?.definition()?.name ?? record.cluster
  return { type: 'move', move: record.move ?? null, wasAsking, cluster, isDraining: record.assignment.isDraining }
}

async function waitForAnswer(assignments: Assignments, clock: Clock, signal: AbortSignal): Promise<void> {
  const isOpen = () => {
    const { move, assignment } = assignments.record() ?? {}
    return move !== undefined && move.answer === undefined && assignment?.isDraining === false
  }
  const until = clock.monotonic() + ANSWER_LIMIT_MS
  const change = listenForChange(assignments.onChange)
  try {
    while (isOpen() && clock.monotonic() < until) await change.wait(clock, until - clock.monotonic(), signal)
  } finally {
    change.stop()
  }
}
