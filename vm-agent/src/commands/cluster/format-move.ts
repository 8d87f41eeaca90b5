import { printable } from '@muster/protocol/encoding/printable.ts'
import type { MoveStatus } from '@muster/protocol/wire/clusters/assignments.ts'
import type { MoveMessage } from '../../control/messages.ts'

const STATUS_MESSAGES: Readonly<Record<MoveStatus['state'], string>> = {
  accepted: 'Accepted: this worker keeps running jobs until other workers can take over',
  replacing: 'Accepted: a replacement is starting',
  'no-capacity':
    'Accepted, but no active cloud has capacity for a replacement: this worker stays until other workers can take over',
  deferred: 'Deferred',
  refused: 'Refused',
}

/** Formats the cloud agent's response to the move request of a worker that is not draining yet. */
export function formatMoveStatus(status: MoveStatus | undefined): string {
  if (status === undefined) return 'The cloud agent has not responded yet.'
  const why = status.why === undefined ? '' : `: ${printable(status.why)}`
  return `${STATUS_MESSAGES[status.state]}${why}.${status.state === 'deferred' ? ' The request remains pending.' : ''}`
}

/** Formats the output of `muster-agent move`. */
export function moveLines({ move, wasRequested, cluster, isDraining }: MoveMessage): readonly string[] {
  const draining = isDraining ? ['This worker is already draining; this command does not change that.'] : []
  if (move === null) {
    const state = wasRequested ? 'The move request was withdrawn.' : 'There is no request to withdraw.'
    return [state, ...draining]
  }
  const state = wasRequested ? 'A move was already requested for this worker.' : 'Requested a move of this worker.'
  if (isDraining) return [state, ...draining]
  const owner = `; the owner can use "muster cluster events ${printable(cluster)}"`
  const next = move.status?.state === 'refused' ? [] : [`Run "muster-agent status" to follow its progress${owner}.`]
  return [state, formatMoveStatus(move.status), ...next]
}
