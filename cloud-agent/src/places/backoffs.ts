import type { CloudErrorCode } from '../cloud/cloud-error.ts'

/**
 * What is left alone after a failure: `cloud` everything · `quota` all ordinary machines, as the account is full · a flavor
 * that the cloud has no room for · its spot machines · a service whose machines cannot be made or do not join
 */
export type BackoffScope = 'cloud' | 'quota' | `flavor ${string}` | `spot ${string}` | `service ${string}`

/** A scope in which nothing is created before `until`, and then one machine at a time until one succeeds. */
export interface Backoff {
  /** Of the first failure in a row. Epoch milliseconds, as all times here. */
  readonly since: number
  /** Infinite when only a new definition can help. */
  readonly until: number
  /** In a row. */
  readonly failures: number
  readonly code: CloudErrorCode | 'not-joined'
  readonly words: string
}

/** All scopes that had failures and no success since. */
export type Backoffs = ReadonlyMap<BackoffScope, Backoff>

/** A failed attempt to have a machine. */
export interface Failure {
  readonly code: Backoff['code']
  readonly words: string
  /** Cluster and service: what one owner has got wrong does not stop the others. */
  readonly service: string
  readonly flavor: string
  /** What is full for spot machines is open for ordinary ones, and the other way round. */
  readonly isSpot?: boolean
}

const MINUTE = 60_000

interface BackoffRule {
  readonly scope: (failure: Failure) => BackoffScope
  readonly firstMs: number
  readonly maxMs: number
}

/** `ambiguous` keeps nothing back: the place itself waits for its instance. */
const RULES: Readonly<Record<Exclude<Backoff['code'], 'ambiguous'>, BackoffRule>> = {
  auth: { scope: () => 'cloud', firstMs: 60 * MINUTE, maxMs: 60 * MINUTE },
  denied: { scope: () => 'cloud', firstMs: 60 * MINUTE, maxMs: 60 * MINUTE },
  unavailable: { scope: () => 'cloud', firstMs: 15_000, maxMs: 5 * MINUTE },
  throttled: { scope: () => 'cloud', firstMs: 30_000, maxMs: 10 * MINUTE },
  quota: { scope: (failure) => roomScope(failure, 'quota'), firstMs: 3 * MINUTE, maxMs: 30 * MINUTE },
  capacity: { scope: (failure) => roomScope(failure, 'capacity'), firstMs: 3 * MINUTE, maxMs: 30 * MINUTE },
  'not-admitted': { scope: ({ service }) => `service ${service}`, firstMs: 15_000, maxMs: 5 * MINUTE },
  conflict: { scope: ({ service }) => `service ${service}`, firstMs: MINUTE, maxMs: 30 * MINUTE },
  'not-joined': { scope: ({ service }) => `service ${service}`, firstMs: 10 * MINUTE, maxMs: 30 * MINUTE },
  invalid: { scope: ({ service }) => `service ${service}`, firstMs: Infinity, maxMs: Infinity },
}

/** What has no room after a refusal. */
function roomScope({ isSpot, flavor }: Pick<Failure, 'isSpot' | 'flavor'>, code: 'quota' | 'capacity'): BackoffScope {
  if (isSpot === true) return `spot ${flavor}`
  return code === 'quota' ? 'quota' : `flavor ${flavor}`
}

/**
 * The backoffs after a failure: longer with each in a row, by chance up to a fifth more or less, so that agents that failed
 * together do not return together. Requests that were under way together and fail alike count as one.
 *
 * @param chance - from 0 to 1
 */
export function backOffAfter(backoffs: Backoffs, failure: Failure, now: number, chance: number): Backoffs {
  if (failure.code === 'ambiguous') return backoffs
  const { scope, firstMs, maxMs } = RULES[failure.code]
  const key = scope(failure)
  const former = backoffs.get(key)
  if (former?.code === failure.code && now < former.until) return backoffs
  const { failures: before, since } = former ?? { failures: 0, since: now }
  const failures = before + 1
  const waitMs = Math.min(firstMs * 2 ** (failures - 1), maxMs) * (0.8 + 0.4 * chance)
  return new Map(backoffs).set(key, { since, until: now + waitMs, failures, code: failure.code, words: failure.words })
}

/** Whether the cloud has said that it has no room. */
export function isFull({ code }: Pick<Backoff, 'code'>): boolean {
  return code === 'quota' || code === 'capacity'
}

/**
 * The backoffs after a machine of that kind was made. One that was asked for before the cloud was full says nothing about its
 * room: it may have taken the last of it.
 *
 * @param askedAt - epoch milliseconds
 */
export function resumeCreated(backoffs: Backoffs, purpose: Purpose, askedAt: number): Backoffs {
  const scopes = scopesOf(purpose).filter((scope) => scope !== `service ${purpose.service}`)
  return without(backoffs, (scope, backoff) => scopes.includes(scope) && !(isFull(backoff) && askedAt <= backoff.since))
}

/** The backoffs after a machine of a service has joined. */
export function resumeJoined(backoffs: Backoffs, { service }: Pick<Purpose, 'service'>): Backoffs {
  return without(backoffs, (scope) => scope === `service ${service}`)
}

/** The same backoffs when none has ended. */
function without(backoffs: Backoffs, hasEnded: (scope: BackoffScope, backoff: Backoff) => boolean): Backoffs {
  const left = new Map([...backoffs].filter(([scope, backoff]) => !hasEnded(scope, backoff)))
  return left.size === backoffs.size ? backoffs : left
}

/** The backoffs after a machine that had worked is gone: its room may be there for another one at once. */
export function resumeFreed(backoffs: Backoffs, { flavor }: Pick<Purpose, 'flavor'>, now: number): Backoffs {
  const full = new Set<BackoffScope>(['quota', `flavor ${flavor}`])
  const isFreed = ([scope, { until }]: readonly [BackoffScope, Backoff]) => full.has(scope) && until > now
  if (![...backoffs].some(isFreed)) return backoffs
  return new Map(Array.from(backoffs, (one) => (isFreed(one) ? [one[0], { ...one[1], until: now }] : one)))
}

/** The backoffs after a cluster has changed: what could never work there may work now. */
export function resumeCluster(backoffs: Backoffs, cluster: string): Backoffs {
  return without(backoffs, (scope) => scope.startsWith(`service ${purposeOf(cluster, '')}`))
}

/** The backoffs after the cloud has answered: it takes the credentials again. */
export function resumeAnswered(backoffs: Backoffs): Backoffs {
  return without(backoffs, (_, { code }) => code === 'auth')
}

/** Codes of failures that a person sets right: the credentials, the quota, an image, a closed port. */
const SET_RIGHT_BY_PEOPLE: ReadonlySet<Backoff['code']> = new Set(['auth', 'denied', 'quota', 'invalid', 'not-joined'])

/** The backoffs after somebody may have set the cloud right: what waited for people is tried again at once. */
export function resumeRepaired(backoffs: Backoffs): Backoffs {
  return without(backoffs, (_, { code }) => SET_RIGHT_BY_PEOPLE.has(code))
}

/** A service as `Failure.service` names it. */
export function purposeOf(cluster: string, service: string): string {
  return `${cluster}/${service}`
}

/** For what a machine is. */
export type Purpose = Pick<Failure, 'service' | 'flavor' | 'isSpot'>

/** Why no machine is asked for now. */
export interface Waiting extends Backoff {
  readonly scope: BackoffScope
}

/**
 * The backoff that keeps a machine from being asked for, if there is one. After its time, one machine tries for all.
 *
 * @param underWay - scopes in which a machine was asked for and has not joined yet
 */
export function backoffOf(
  backoffs: Backoffs,
  purpose: Purpose,
  underWay: ReadonlySet<BackoffScope>,
  now: number,
): Waiting | undefined {
  for (const scope of scopesOf(purpose)) {
    const backoff = backoffs.get(scope)
    if (backoff !== undefined && (now < backoff.until || underWay.has(scope))) return { ...backoff, scope }
  }
  return undefined
}

/** The scopes that a machine is in. */
export function scopesOf({ service, flavor, isSpot }: Purpose): readonly BackoffScope[] {
  const room: readonly BackoffScope[] = isSpot === true ? [`spot ${flavor}`] : ['quota', `flavor ${flavor}`]
  return ['cloud', ...room, `service ${service}`]
}
