import { createBell } from '@muster/runtime/async/bell.ts'
import { createTaskGroup } from '@muster/runtime/async/task-group.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Cloud, Reservation } from '../cloud/cloud.ts'
import type { Journal } from '../journal/journal.ts'
import { type Ledger, type LedgerEvent, nextLedger, type PlaceChange } from '../places/ledger.ts'
import type { CloudLimits } from '../places/limits.ts'
import type { Place } from '../places/place.ts'
import { isLost } from '../places/silence.ts'
import { createBootTimes } from './boot-times.ts'
import type { CallDeps } from './call-cloud.ts'
import { createWork, type Work } from './work.ts'

/** What the rest of the agent does for its machines. */
export interface KeeperHooks extends Pick<CallDeps, 'requestFor'> {
  /** Asks a member to finish its work, or to go on with it; repeats that until it has heard. */
  tellMachine(place: Place, word: 'drain' | 'resume'): void
  /** A place is new, has changed or has ended. */
  onChange(change: PlaceChange): void
  /** Machines of a cluster have no place in it, and are going to be deleted. */
  onStrays(cluster: string, instances: readonly string[]): void
  /** The last lines of a machine that failed or did not join. */
  onConsole(place: Place, lines: string): void
}

/** What a keeper needs. */
export interface KeeperDeps {
  readonly cloud: Cloud
  readonly journal: Journal
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** The mark of this agent on its instances. */
  readonly agent: string
  /** Between two lists of the cloud: doubles and machines that no place owns are deleted by the next one. */
  readonly listEveryMs: number
  /** See `LedgerRules`. */
  readonly silenceLimitMs: number
  /** Of the owner; they may change at any time. */
  limits(): CloudLimits
  readonly hooks: KeeperHooks
}

/** Keeps the machines of one cloud account as its clusters want them. */
export interface Keeper {
  readonly service: Service
  tell(event: LedgerEvent): void
  ledger(): Ledger
  /** Whether a machine was not heard for so long that another one takes its place. */
  isLost(place: Place): boolean
  /** A machine that has not joined after so many milliseconds never will. */
  bootLimitMs(): number
}

/** Longest time until a look at what is due. */
const LOOK_EVERY_MS = 60_000
/** Between two looks at machines that wait for room, for a limit or for the end of a backoff. */
const WAITING_EVERY_MS = 5_000
/** A cloud may refuse to say whose credentials they are, and do all else. */
const ACCOUNT_TRIES = 3

/**
 * A keeper that goes on from its journal.
 *
 * @throws {JournalError} damaged
 */
export function createKeeper(deps: KeeperDeps): Keeper {
  const { journal, clock, random, log, hooks } = deps
  const bootTimes = createBootTimes(journal)
  const changed = createBell()
  let ledger = journal.load()
  /** What is on disk: behind `ledger` only after a failed write. */
  let saved = ledger
  let work: Work | undefined

  const save = (): boolean => {
    try {
      journal.save(saved, ledger)
      saved = ledger
      return true
    } catch (error) {
      log.error({ error }, 'cannot write the journal; nothing is created until it works')
      return false
    }
  }

  const advance = (event: LedgerEvent): void => {
    const { agent, cloud, silenceLimitMs } = deps
    const { isCreateRepeatable } = cloud.traits
    const common = { now: clock.now(), chance: random.fraction(), bootLimitMs: bootTimes.limitMs() }
    const own = { agent, limits: deps.limits(), silenceLimitMs, isCreateRepeatable }
    const step = nextLedger(ledger, event, { ...common, ...own })
    ledger = step.ledger
    const isSaved = save()
    for (const change of step.changes) {
      bootTimes.learn(change, clock.now())
      hooks.onChange(change)
    }
    for (const effect of step.effects) {
      if (effect.type === 'report-strays') {
        hooks.onStrays(effect.cluster, effect.instances)
        continue
      }
      // A restarted agent must know what this one has asked for.
      if (isSaved || effect.type !== 'place' || effect.effect !== 'create') work?.start(effect)
      else advance({ type: 'place', news: { place: effect.place, event: UNWRITABLE } })
    }
  }

  const tell = (event: LedgerEvent) => {
    advance(event)
    changed.ring()
  }

  const reserve = (place: Place, reservation: Reservation) => {
    tell({ type: 'place', news: { place: place.name, event: { type: 'reserved', reservation } } })
    if (saved !== ledger) throw new Error('the journal of the agent cannot be written')
  }

  /** With the credentials of somebody else, all machines would seem to be gone. */
  const learnAccount = async ({ account }: Work, signal: AbortSignal) => {
    for (let left = ACCOUNT_TRIES; left > 0; left -= 1) {
      const found = await account(signal)
      if (found !== undefined) return tell({ type: 'account', account: found })
      await clock.sleep(WAITING_EVERY_MS, signal)
    }
  }

  const keepListing = async (asked: Work, signal: AbortSignal, onFirst: () => void) => {
    await learnAccount(asked, signal)
    let isFirst = true
    for (;;) {
      const instances = await asked.list(signal)
      if (instances !== undefined) {
        tell({ type: 'listed', instances })
        if (isFirst) onFirst()
        isFirst = false
      }
      await clock.sleep(instances === undefined ? WAITING_EVERY_MS : deps.listEveryMs, signal)
    }
  }

  const keepGoing = async (signal: AbortSignal) => {
    for (;;) {
      advance({ type: 'due' })
      const pause = timeoutSignal(clock, waitMs(ledger, clock.now()), signal)
      await changed.rung(pause.signal).catch(() => undefined)
      pause.cancel()
      signal.throwIfAborted()
    }
  }

  return {
    tell,
    ledger: () => ledger,
    isLost: (place) => isLost(ledger, place, { now: clock.now(), silenceLimitMs: deps.silenceLimitMs }),
    bootLimitMs: bootTimes.limitMs,
    service: {
      name: 'machines',
      async run({ signal, ready }) {
        const tasks = createTaskGroup(signal)
        const placeOf = (name: string) => ledger.places.get(name)
        work = createWork({ ...deps, ...hooks, reserve, placeOf, tell }, tasks)
        // Its owner may have started it again because something was set right.
        advance({ type: 'repaired' })
        for (const name of ledger.places.keys()) {
          const wasRequested = journal.requestOf(name) !== undefined
          advance({ type: 'place', news: { place: name, event: { type: 'restarted', wasRequested } } })
        }
        const current = work
        // Before the first list the agent does not know what is there, so nothing new is started.
        tasks.start(() => keepListing(current, signal, () => tasks.start(keepGoing)))
        ready()
        await Promise.race([tasks.failure, tasks.settled()])
      },
    },
  }
}

const UNWRITABLE = {
  type: 'refused',
  failure: { code: 'unavailable', words: 'the journal of the agent cannot be written' },
} as const

function waitMs({ places }: Ledger, now: number): number {
  const all = [...places.values()]
  if (all.some(({ phase }) => phase === 'wanted')) return WAITING_EVERY_MS
  const dueAt = Math.min(...all.map((place) => place.dueAt), now + LOOK_EVERY_MS)
  return Math.max(0, dueAt - now)
}
