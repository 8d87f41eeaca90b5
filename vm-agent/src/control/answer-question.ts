import { Refusal } from '@muster/runtime/control/control-error.ts'
import type { ControlClient } from '@muster/runtime/control/conversation.ts'
import type { Fields } from '@muster/runtime/control/protocol.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { AgentCluster } from '../agent/agent-cluster.ts'
import type { PairingFront } from '../agent/pairing-front.ts'
import { clusterStatusOf } from '../cluster/cluster-status.ts'
import type { UpdateService } from '../update/update-service.ts'
import { type ApplyingAgent, sendApply, sendPlan } from './answer-apply.ts'
import { sendMembers, sendServices, sendTrace } from './answer-cluster.ts'
import { answerMove } from './answer-move.ts'
import { listenForChange } from './changes.ts'
import { decodeQuestion, type PairMessage, type StatusMessage, type UpdateMessage } from './questions.ts'

/** The running agent, as far as its answers need it. */
export interface AnsweringAgent extends ApplyingAgent {
  readonly clock: Clock
  readonly cluster: Pick<AgentCluster, 'membership' | 'replanning' | 'gate' | 'applyDeps' | 'assignments'>
  readonly showPin: PairingFront['showPin']
  /** Undefined: the agent stays the version that it is. */
  readonly updates: Pick<UpdateService, 'status' | 'onChange' | 'check'> | undefined
}

/**
 * Answers one question; false when it is unknown.
 *
 * @throws {CodedError} for the client
 */
export async function answerQuestion(agent: AnsweringAgent, fields: Fields, client: ControlClient): Promise<boolean> {
  const question = decodeQuestion(fields)
  const watched = { clock: agent.clock, cluster: agent.cluster.membership }
  switch (question?.ask) {
    case undefined:
      return false
    case 'status':
      await client.send(statusOf(agent))
      return true
    case 'pair': {
      const answer: PairMessage = { type: 'pair', owner: (await agent.showPin(question)) ?? null }
      await client.send(answer)
      return true
    }
    case 'update':
      await sendUpdate(agent, question.isToCheck, client)
      return true
    case 'move':
      await client.send(await answerMove(agent, question.wish ?? undefined, client.signal))
      return true
    case 'plan':
      await sendPlan(agent, question, client)
      return true
    case 'apply':
      await sendApply(agent, question, client)
      return true
    case 'services':
      await sendServices(watched, question, client)
      return true
    case 'members':
      await sendMembers(watched, question, client)
      return true
    case 'trace':
      await sendTrace(watched, question, client)
      return true
  }
}

function statusOf({ cluster: { membership, replanning }, updates }: AnsweringAgent): StatusMessage {
  const view = membership.view()
  const cluster = view === undefined ? null : clusterStatusOf(view, replanning.standing())
  return { type: 'status', pid: process.pid, cluster, update: updates?.status() ?? null }
}

async function sendUpdate(
  { clock, updates }: AnsweringAgent,
  isToCheck: boolean,
  { send, signal }: ControlClient,
): Promise<void> {
  if (updates === undefined) throw new Refusal('no-updates', 'this agent does not update itself')
  const change = listenForChange(updates.onChange)
  const isAnswered = isToCheck ? updates.check() : () => true
  try {
    for (;;) {
      const update = updates.status()
      const isOver = update.phase === 'idle' && isAnswered()
      const message: UpdateMessage = { type: 'update', pid: process.pid, isOver, update }
      await send(message)
      if (isOver) return
      await change.wait(clock, undefined, signal)
    }
  } finally {
    change.stop()
  }
}
