import type { ApiClient } from '../api/client.ts'
import type { PollClock } from '../ports.ts'
import type { PinRequestOutcome } from '../wire/machines/machines.ts'
import { OrderError } from './order-error.ts'

/** Timeout for the machine's response. It is long-polling, so it normally responds within seconds. */
const SILENCE_MS = 30_000
const POLL_INTERVAL_MS = 500

const REFUSALS: Readonly<Record<Exclude<PinRequestOutcome, 'shown'>, readonly [message: string, hint: string]>> = {
  'had-context': [
    'A context has been applied to this machine, so only its administrator can get a PIN',
    'Run "muster-agent pair --add" on the machine as root, and enter the PIN it shows.',
  ],
  'too-often': [
    'The machine has shown too many PINs in the last hour',
    'Try again later, or run "muster-agent pair --add" on the machine as root.',
  ],
}

/**
 * Makes a machine show a PIN on its console, with which this client can pair. Works without a key that the machine
 * trusts.
 *
 * @throws {OrderError} refused - `details.reason` is the `PinRequestOutcome`; machine-silent
 * @throws {ApiError} slow-down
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
    await clock.sleep(POLL_INTERVAL_MS, signal)
  }
  throw new OrderError('machine-silent', `The machine has not responded for ${SILENCE_MS / 1000} seconds`, {
    hint: 'It may be turned off or disconnected. Try again when it is online.',
  })
}
