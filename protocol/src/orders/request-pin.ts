import type { ApiClient } from '../api/client.ts'
import type { PollClock } from '../ports.ts'
import type { PinRequestOutcome } from '../wire/machines.ts'
import { OrderError } from './order-error.ts'

/** Longest wait for the machine: it has a request open, and answers within seconds. */
const SILENCE_MS = 30_000
const LOOK_EVERY_MS = 500

const REFUSALS: Readonly<Record<Exclude<PinRequestOutcome, 'shown'>, readonly [message: string, hint: string]>> = {
  'had-context': [
    'A context was applied to this machine before, so it shows a PIN only to its administrator',
    'Run "muster-agent pair --add" there as root, and type the PIN that it shows.',
  ],
  'too-often': [
    'The machine has shown too many PINs within the last hour',
    'Try again later, or run "muster-agent pair --add" there as root.',
  ],
}

/**
 * Has a machine show a PIN on its console, by which this client becomes known to it. Needs no key that the machine knows.
 *
 * @throws {OrderError} refused - `details.reason` is the `PinRequestOutcome` · machine-silent
 * @throws {ApiError} agent-outdated, slow-down
 */
export async function requestPin(
  { machines }: Pick<ApiClient, 'machines'>,
  machineId: string,
  { clock, signal }: { readonly clock: PollClock; readonly signal: AbortSignal },
): Promise<void> {
  const { id } = await machines.requestPin(machineId, { signal })
  const until = clock.monotonic() + SILENCE_MS
  while (clock.monotonic() < until) {
    const { status } = (await machines.get(machineId, { signal })).value
    const last = status.pinRequests?.last
    if (last?.id === id) {
      if (last.outcome === 'shown') return
      const [message, hint] = REFUSALS[last.outcome]
      throw new OrderError('refused', message, { hint, details: { reason: last.outcome } })
    }
    await clock.sleep(LOOK_EVERY_MS, signal)
  }
  throw new OrderError('machine-silent', `The machine has not answered for ${SILENCE_MS / 1000} seconds`, {
    hint: 'It may be switched off, or have lost its network. Try again when it is online.',
  })
}
