import type { Clock } from '@muster/runtime/time/clock.ts'
import { type NetworkFacts, networkFingerprint } from '../machine/network-facts.ts'

/** Polling interval. Node does not report network changes, and a poll reads only a few lines from /proc. */
const POLL_INTERVAL_MS = 1_000

/** Detects changes to the machine's addresses and default route. */
export interface NetworkWatch {
  /** Records the current network state as the baseline. */
  note(signal: AbortSignal): Promise<void>
  /**
   * Resolves once the network differs from the baseline, which it then updates. The change may predate the call.
   * Rejects with the signal's reason when aborted.
   */
  changed(signal: AbortSignal): Promise<void>
}

/** Creates a watch without a baseline. */
export function createNetworkWatch(deps: {
  readonly clock: Clock
  readonly readNetwork: (signal: AbortSignal) => Promise<NetworkFacts>
}): NetworkWatch {
  let known: string | undefined
  const poll = async (signal: AbortSignal) => networkFingerprint(await deps.readNetwork(signal))
  return {
    async note(signal) {
      known = await poll(signal)
    },
    async changed(signal) {
      for (;;) {
        const fingerprint = await poll(signal)
        if (fingerprint !== known) {
          known = fingerprint
          return
        }
        await deps.clock.sleep(POLL_INTERVAL_MS, signal)
      }
    },
  }
}
