import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import { spanWords } from '@muster/protocol/format/duration.ts'
import type { CloudPhase } from '@muster/protocol/wire/scaling.ts'
import { type CloudSight, isAwaited, type SpareCloud } from './sight.ts'

/** Machines that a service needs and no cloud in use takes. */
export interface Shortage {
  readonly service: string
  readonly count: number
  /** It has too few to go on: none at all, or fewer than its least. */
  readonly isUrgent: boolean
  /** The only clouds in which they are of use; undefined for all. */
  readonly clouds?: readonly string[]
}

/** What is remembered between two decisions. A head that has started again waits a little longer. */
export interface PhaseMemory {
  /** When machines began to lack room, and when that was seen last. */
  readonly shortage: { readonly since: number; readonly seenAt: number } | undefined
  /** Since when spare clouds have had no workers, by name. */
  readonly emptySince: ReadonlyMap<string, number>
}

/** All that the phases depend on. */
export interface PhaseSight {
  /** Epoch milliseconds. */
  readonly now: number
  /** Those whose agents answer: the others keep what they have. */
  readonly clouds: readonly CloudSight[]
  readonly shortages: readonly Shortage[]
  /** Names of clouds that get workers now. */
  readonly growing: ReadonlySet<string>
}

/** By name, for spare clouds only. */
export interface PhaseDecision {
  readonly phases: ReadonlyMap<string, CloudPhase>
  readonly memory: PhaseMemory
  /** Time until machines have lacked room for long enough to open a cloud; infinite when none waits for that. */
  readonly untilOpenMs: number
}

/** A cloud that can be opened, and closed again. */
type ClosableCloud = CloudSight & { readonly spare: SpareCloud }

export const NO_PHASE_MEMORY: PhaseMemory = { shortage: undefined, emptySince: new Map() }

/** A cloud costs machines of its own, which one more worker is not worth. */
const LEAST_SHORTAGE = 2
/** Agents need so long to find out that a cloud is full; meanwhile machines there seem to be on their way. */
const SHORTAGE_GAP_MS = 60_000
/** A cloud that opens for longer may never work: jobs do not wait for it. */
const LATE_MS = 900_000
/** Until a cloud that was opened in vain is tried again: twice as long after each time. */
const FIRST_RETRY_MS = 600_000
const LONGEST_RETRY_MS = 6 * 3_600_000

/**
 * Decides which spare clouds are used. One is opened when machines have found no room elsewhere for long enough, and closed
 * when it has had no workers for long enough, or when its fixed services do not come to work. One is opened at a time, unless
 * that one is late.
 */
export function decidePhases(sight: PhaseSight, memory: PhaseMemory): PhaseDecision {
  const { now, clouds } = sight
  const spares = clouds.filter(isSpare)
  const isEmpty = (cloud: CloudSight) => workersIn(cloud) === 0 && !sight.growing.has(cloud.name)
  const emptySince = new Map(
    spares
      .filter((cloud) => cloud.spare.phase.state === 'open' && isEmpty(cloud))
      .map(({ name }) => [name, memory.emptySince.get(name) ?? now]),
  )
  const shortages = sight.shortages.filter(
    ({ service, count, isUrgent }) =>
      isUrgent || count >= LEAST_SHORTAGE || spares.some((cloud) => isAwaited(service, cloud)),
  )
  const phases = new Map(
    spares.map((cloud) => [
      cloud.name,
      nextPhase(cloud, emptySince.get(cloud.name), shortagesFor(cloud, shortages).length > 0, now),
    ]),
  )
  // What a cloud that opens will take is not known yet.
  const isOpening = [...phases.values()].some(({ state, since }) => state === 'opening' && now - since < LATE_MS)
  const shortage = isOpening ? undefined : shortageAt(now, shortages.length > 0, memory.shortage)
  if (shortage?.seenAt === now) {
    const opened = cloudToOpen(spares, shortages, now, shortage.since)
    if (opened !== undefined) {
      const why = `opened ${opened.name}: ${whyOpened(opened, shortages, sight, now - shortage.since)}`
      phases.set(opened.name, { state: 'opening', since: now, failures: opened.spare.phase.failures, why })
    }
  }
  const waits = shortage === undefined ? [] : spares.map(({ spare }) => shortage.since + spare.openAfterMs - now)
  return { phases, memory: { shortage, emptySince }, untilOpenMs: Math.min(...waits.filter((ms) => ms > 0)) }
}

function nextPhase(cloud: ClosableCloud, emptySince: number | undefined, isShort: boolean, now: number): CloudPhase {
  const { name, isReady, spare } = cloud
  const { phase, startLimitMs, closeAfterMs } = spare
  // The head was there until now.
  const isUsed = phase.state === 'closed' && workersIn(cloud) > 0
  if (isUsed) return { state: 'open', since: now, failures: 0, why: `opened ${name}: it has workers` }
  if (phase.state === 'opening') {
    if (isReady) return { ...phase, state: 'open', since: now }
    if (now - phase.since < startLimitMs) return phase
    const why = `closed ${name}: its fixed services did not work within ${spanWords(startLimitMs)}`
    return { state: 'closed', since: now, failures: phase.failures + 1, why }
  }
  if (phase.state === 'closed' || emptySince === undefined || now - emptySince < closeAfterMs) return phase
  const reason =
    cloud.isLeaving === true
      ? 'its owner has moved the workers elsewhere'
      : `it had no workers for ${spanWords(closeAfterMs)}`
  const why = `closed ${name}: ${reason}`
  // It has taken none although they were needed.
  return { state: 'closed', since: now, failures: isShort ? phase.failures + 1 : 0, why }
}

function shortageAt(now: number, isShort: boolean, before: PhaseMemory['shortage']): PhaseMemory['shortage'] {
  const known = before !== undefined && now - before.seenAt <= SHORTAGE_GAP_MS ? before : undefined
  return isShort ? { since: known?.since ?? now, seenAt: now } : known
}

/**
 * Of the clouds that can take what is missing: the one that workers were moved to, the cheapest, the one with the most weight. Those
 * that failed come last.
 */
function cloudToOpen(
  spares: readonly ClosableCloud[],
  shortages: readonly Shortage[],
  now: number,
  since: number,
): ClosableCloud | undefined {
  const pricesIn = (cloud: CloudSight) =>
    shortagesFor(cloud, shortages).flatMap(({ service }) => {
      const here = cloud.services.get(service)
      return here === undefined || here.refusal !== undefined ? [] : [here.price ?? Number.MAX_VALUE]
    })
  const candidates = spares.filter((cloud) => {
    const { phase, fixed, openAfterMs } = cloud.spare
    const isDue = now - since >= openAfterMs && now - phase.since >= retryMs(phase)
    return (
      phase.state === 'closed' && cloud.isLeaving !== true && isDue && cloud.room > fixed && pricesIn(cloud).length > 0
    )
  })
  const [best] = candidates.toSorted(
    (one, other) =>
      one.spare.phase.failures - other.spare.phase.failures ||
      Number(other.isDestination === true) - Number(one.isDestination === true) ||
      Math.min(...pricesIn(one)) - Math.min(...pricesIn(other)) ||
      other.weight - one.weight ||
      compareStrings(one.name, other.name),
  )
  return best
}

function shortagesFor({ name }: CloudSight, shortages: readonly Shortage[]): readonly Shortage[] {
  return shortages.filter(({ clouds }) => clouds?.includes(name) ?? true)
}

function retryMs({ failures }: CloudPhase): number {
  return failures === 0 ? 0 : Math.min(FIRST_RETRY_MS * 2 ** (failures - 1), LONGEST_RETRY_MS)
}

function whyOpened(opened: CloudSight, shortages: readonly Shortage[], { clouds }: PhaseSight, ms: number): string {
  if (opened.isDestination === true) return 'its owner has moved the workers there'
  if (opened.minimum !== undefined) return `it shall have at least ${countWords(opened.minimum.count, 'worker')}`
  const count = shortages.reduce((sum, one) => sum + one.count, 0)
  const used = clouds.filter(({ spare }) => spare?.phase.state !== 'closed').map(({ name }) => name)
  return `${countWords(count, 'machine')} found no room in ${used.join(', ')} for ${spanWords(ms)}`
}

function isSpare(cloud: CloudSight): cloud is ClosableCloud {
  return cloud.spare !== undefined
}

function workersIn({ services }: CloudSight): number {
  return [...services.values()].reduce(
    (sum, { live, coming, draining, drained }) => sum + live + coming + draining + drained,
    0,
  )
}
