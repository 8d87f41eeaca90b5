import { machineName } from '@muster/clusters/definition/slots.ts'
import { ConsoleError } from '@muster/clusters/operations/console-error.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters.ts'
import { MAX_CONSOLE_CHARS } from '@muster/protocol/wire/consoles.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Cloud } from '../cloud/cloud.ts'
import { CloudError } from '../cloud/cloud-error.ts'
import { placeName } from '../cloud/place-name.ts'
import type { Ledger } from '../places/ledger.ts'

/**
 * The last lines of a machine's console, as its cloud has them now. They may hold secrets: only the owner of the cluster
 * may see them.
 *
 * @throws {ConsoleError} machine-gone, not-created, no-consoles, console-empty, cloud-silent
 */
export type ConsoleOf = (cluster: string, machine: ClusterSlot, signal: AbortSignal) => Promise<string>

/** From where consoles come. */
export interface ConsoleSources {
  readonly clock: Clock
  readonly cloud: Pick<Cloud, 'console' | 'traits'>
  readonly settings: { readonly driver: { readonly name: string } }
  ledger(): Pick<Ledger, 'places'>
}

/** A person waits for it. */
const CALL_LIMIT_MS = 8_000

/** Consoles of the machines that the ledger knows. */
export function createConsoleOf({ clock, cloud, settings, ledger }: ConsoleSources): ConsoleOf {
  const read = async (instance: string, signal: AbortSignal) => {
    const limit = timeoutSignal(clock, CALL_LIMIT_MS, signal)
    try {
      return await cloud.console(instance, limit.signal)
    } catch (cause) {
      signal.throwIfAborted()
      const words = limit.signal.aborted ? `it took longer than ${CALL_LIMIT_MS / 1000} seconds` : wordsOf(cause)
      throw new ConsoleError('cloud-silent', `The cloud did not give the console: ${words}`, {
        cause,
        hint: 'Try again.',
      })
    } finally {
      limit.cancel()
    }
  }
  return async (cluster, machine, signal) => {
    const name = machineName(machine)
    const place = ledger().places.get(placeName(cluster, machine))
    if (place === undefined) {
      const hint = 'See which machines there are with "muster cluster show".'
      throw new ConsoleError('machine-gone', `${name} is gone`, { hint })
    }
    if (!cloud.traits.hasConsoles) {
      throw new ConsoleError(
        'no-consoles',
        `A cloud of the kind "${settings.driver.name}" shows consoles only on its own pages`,
        {
          hint: `Look at ${name} in the pages of the cloud${place.instance === undefined ? '' : `: its id is ${place.instance}`}.`,
        },
      )
    }
    if (place.instance === undefined) {
      const hint = 'Its state says why: "muster cluster show".'
      throw new ConsoleError('not-created', `The cloud has not created ${name} yet`, { hint })
    }
    const text = await read(place.instance, signal)
    if (text !== undefined && text !== '') return text.slice(-MAX_CONSOLE_CHARS)
    const hint = 'A machine that was just created needs a moment. Some clouds update consoles only now and then.'
    throw new ConsoleError('console-empty', `${name} has written nothing to its console yet`, { hint })
  }
}

/** Whatever a cloud answers, a question of a person must not end the agent. */
function wordsOf(error: unknown): string {
  return error instanceof CloudError ? error.message : 'its answer has an unknown format'
}
