import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { followBell } from '@muster/runtime/async/follow-bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { messageOf } from '@muster/runtime/logging/message-of.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Cloud, CloudAccount, CloudOffer, Flavor } from '../cloud/cloud.ts'
import type { Journal } from '../journal/journal.ts'
import type { Allowance } from '../places/limits.ts'
import type { MachineSize, Place } from '../places/place.ts'
import { roomLeft } from '../places/room.ts'

/** Why the cloud did not tell its offer. */
export interface OfferTrouble {
  readonly code: string
  readonly message: string
  readonly hint: string | undefined
  /** Epoch milliseconds of the first failure in a row. */
  readonly since: number
}

/** What the cloud offers, as it was read last. */
export interface OfferWatch {
  readonly service: Service
  /** With the room that is left now. Undefined before the first answer since the agent runs. */
  current(): CloudOffer | undefined
  /** Sizes of its flavors; from an earlier run before the first answer. */
  flavors(): readonly MachineSize[]
  trouble(): OfferTrouble | undefined
  /** Something has failed that a new look may explain, or a machine has taken or left room. */
  lookAgain(): void
}

/** Prices of one hour by name or id of a flavor, for clouds that tell none. */
export interface PriceTable {
  readonly hourly: ReadonlyMap<string, number | undefined>
  readonly currency: string
}

/** What the watch needs. */
export interface OfferWatchDeps {
  readonly cloud: Pick<Cloud, 'offer' | 'account'>
  readonly journal: Pick<Journal, 'factOf' | 'saveFact'>
  readonly prices: PriceTable
  limits(): Allowance
  /** All machines of this agent. */
  places(): Iterable<Place>
  readonly clock: Clock
  readonly log: Log
  onAccount(account: CloudAccount): void
  /** The cloud answers again after it did not: somebody may have set right what kept machines waiting. */
  onRepaired(): void
  onChange(): void
}

/** While nothing happens. Clouds count requests, and what they offer changes seldom. */
const READ_EVERY_MS = 5 * 60_000
/** However much happens, the cloud is not asked more often. */
const SHORTEST_GAP_MS = 30_000
const READ_LIMIT_MS = 120_000
const FACT = 'flavors'

/** Reads the offer every few minutes, and soon after trouble and changes. */
export function createOfferWatch(deps: OfferWatchDeps): OfferWatch {
  const { cloud, journal, clock, log } = deps
  const bell = createBell()
  let flavors = readFlavors(journal.factOf(FACT))
  let last: { readonly offer: CloudOffer; readonly askedAt: number } | undefined
  let trouble: OfferTrouble | undefined

  const keepFlavors = () => {
    const sizes = (last?.offer.flavors ?? []).map(({ id, cpus, memoryMiB, price, spotPrice }) => ({
      ...{ flavor: id, cpus, memoryMiB },
      ...withoutUndefined({ price, spotPrice }),
    }))
    if (JSON.stringify(sizes) === JSON.stringify(flavors)) return
    flavors = sizes
    journal.saveFact(FACT, sizes)
  }

  const read = async (signal: AbortSignal) => {
    const deadline = timeoutSignal(clock, READ_LIMIT_MS, signal)
    try {
      deps.onAccount(await cloud.account(deadline.signal))
      const askedAt = clock.now()
      const told = await cloud.offer(deadline.signal)
      last = { askedAt, offer: { ...told, flavors: told.flavors.map((flavor) => withPrice(flavor, deps.prices)) } }
      if (trouble !== undefined) {
        log.info({}, 'the cloud says again what it offers')
        deps.onRepaired()
      }
      trouble = undefined
      keepFlavors()
    } catch (error) {
      signal.throwIfAborted()
      if (trouble === undefined) log.warn({ error }, 'cannot read what the cloud offers; trying again')
      const { code, hint } = error instanceof CodedError ? error : { code: 'unavailable', hint: undefined }
      trouble = { code: String(code), message: messageOf(error), hint, since: trouble?.since ?? clock.now() }
    } finally {
      deadline.cancel()
    }
    deps.onChange()
  }

  return {
    current() {
      if (last === undefined) return undefined
      const { offer, askedAt } = last
      const room = roomLeft({ room: offer.room, askedAt, limits: deps.limits(), places: deps.places() })
      return { ...offer, room }
    },
    flavors: () => flavors,
    trouble: () => trouble,
    lookAgain: () => bell.ring(),
    service: {
      name: 'offer',
      async run({ signal, ready }) {
        ready()
        const turn = async () => {
          await read(signal)
          await clock.sleep(SHORTEST_GAP_MS, signal)
          if (trouble !== undefined) bell.ring()
        }
        await followBell(turn, { bell, everyMs: READ_EVERY_MS, clock, signal })
      },
    },
  }
}

function withPrice(flavor: Flavor, { hourly, currency }: PriceTable): Flavor {
  const amount = hourly.get(flavor.id) ?? hourly.get(flavor.name)
  return amount === undefined ? flavor : { ...flavor, price: { amount, currency } }
}

function readFlavors(fact: unknown): readonly MachineSize[] {
  return Array.isArray(fact) ? (fact as readonly MachineSize[]) : []
}
