import { withoutOthersImports } from '@muster/clouds/cloud/catalog-images.ts'
import type { Cloud, CloudAccount, CloudCatalog, Flavor } from '@muster/clouds/cloud/cloud.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { Gpus } from '@muster/protocol/wire/clusters/gpus.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, intervalSignal, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { defineEntry } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import { StoredSize } from '../journal/state-formats.ts'
import type { Allowance } from '../lifecycle/cloud-limits.ts'
import type { InstanceRecord, MachineSize } from '../lifecycle/instance-record.ts'
import { remainingQuota } from '../lifecycle/quota.ts'

/** Why the catalog could not be fetched. */
export interface CatalogProblem {
  readonly code: string
  readonly message: string
  readonly hint: string | undefined
  /** Time of the first consecutive failure, in epoch milliseconds. */
  readonly since: number
}

/** Polls and caches the cloud's catalog: flavors, images and quota. */
export interface CatalogPoller {
  readonly service: Service
  /** The latest catalog, with the quota adjusted for launches since then. Undefined until the first successful poll. */
  current(): CloudCatalog | undefined
  /** Like `current`, but as it was fetched. It is the same object until the next poll. */
  latest(): CloudCatalog | undefined
  /** The flavor sizes. Until the first successful poll, these are the ones stored by the previous run. */
  flavors(): readonly MachineSize[]
  problem(): CatalogProblem | undefined
  /** Triggers an early poll, for example after a launch has changed the quota. */
  refresh(): void
  /**
   * Like `refresh`, but once the last deletion in progress has ended, the poll follows within seconds. Until then, the
   * cloud looks fuller than it is, so plans are refused and workers go to another cloud. The freed quota cannot simply
   * be added, because a poll during the deletion may have included it already.
   */
  refreshAfterDeletion(): void
}

/** Hourly prices by flavor name or ID, for clouds that do not publish prices. */
export interface PriceTable {
  readonly hourly: ReadonlyMap<string, number | undefined>
  readonly currency: string
}

/** Dependencies of `createCatalogPoller`. */
export interface CatalogPollerDeps {
  readonly cloud: Pick<Cloud, 'catalog' | 'account'>
  readonly journal: Pick<Journal, 'getEntry' | 'setEntry'>
  /** Selects the image that was imported for this agent's gateway. */
  readonly agentTag?: string
  readonly prices: PriceTable
  /** Overrides what the cloud reports about GPUs, by flavor name or ID. Null means none. */
  readonly gpus?: ReadonlyMap<string, Gpus | null>
  limits(): Allowance
  /** All instance records of this agent. */
  records(): Iterable<InstanceRecord>
  readonly clock: Clock
  readonly log: Log
  onAccount(account: CloudAccount): void
  /**
   * Called when failed launches may succeed now: polling has recovered after a failure, or an image was withdrawn, so
   * that its successor is used.
   */
  onUnblocked(): void
  onChange(): void
}

/** Regular poll interval. Someone who has just imported an image waits this long before it can be deployed. */
const POLL_INTERVAL_MS = 60_000
/** Minimum interval between polls, even if `refresh` is called more often. */
const MIN_INTERVAL_MS = 30_000
/** Replaces `MIN_INTERVAL_MS` when deletions have freed quota. */
const MIN_INTERVAL_AFTER_DELETION_MS = 3000
const READ_TIMEOUT_MS = 120_000
const FLAVORS = defineEntry('flavors', Type.Unsafe<readonly MachineSize[]>(Type.Array(StoredSize)), { isCache: true })

/** Creates the poller. It polls every minute, and sooner after errors and refresh requests. */
export function createCatalogPoller(deps: CatalogPollerDeps): CatalogPoller {
  const { cloud, journal, clock, log } = deps
  const refreshRequested = createNotifier()
  const quotaFreed = createNotifier()
  let isQuotaFreed = false
  let flavors = FLAVORS.get(journal) ?? []
  let last: { readonly catalog: CloudCatalog; readonly requestedAt: number } | undefined
  let problem: CatalogProblem | undefined

  const saveFlavors = () => {
    const sizes = (last?.catalog.flavors ?? []).map(
      ({ id, cpus, memoryMiB, localDiskGiB, gpus, price, spotPrice }) => ({
        flavor: id,
        cpus,
        memoryMiB,
        ...withoutUndefined({ localDiskGiB, gpus, price, spotPrice }),
      }),
    )
    if (JSON.stringify(sizes) === JSON.stringify(flavors)) return
    flavors = sizes
    FLAVORS.set(journal, sizes)
  }

  const poll = async (signal: AbortSignal) => {
    const deadline = timeoutSignal(clock, READ_TIMEOUT_MS, signal)
    try {
      deps.onAccount(await cloud.account(deadline.signal))
      const requestedAt = clock.now()
      const fetched = await cloud.catalog(deadline.signal)
      const listed = new Set(fetched.images.map(({ id }) => id))
      const hasLostImage = last?.catalog.images.some(({ id }) => !listed.has(id)) === true
      last = {
        requestedAt,
        catalog: {
          ...fetched,
          images: withoutOthersImports(fetched.images, deps.agentTag),
          flavors: fetched.flavors.map((flavor) => withGpus(withPrice(flavor, deps.prices), deps.gpus)),
        },
      }
      if (problem !== undefined) log.info({}, 'flavor and image listing recovered')
      if (problem !== undefined || hasLostImage) deps.onUnblocked()
      problem = undefined
      saveFlavors()
    } catch (error) {
      signal.throwIfAborted()
      if (problem === undefined) log.warn({ error }, 'flavor and image listing failed; retrying')
      const { code, hint } = error instanceof CodedError ? error : { code: 'unavailable', hint: undefined }
      problem = { code: String(code), message: messageOf(error), hint, since: problem?.since ?? clock.now() }
    } finally {
      deadline.cancel()
    }
    deps.onChange()
  }

  const pause = async (signal: AbortSignal) => {
    await clock.sleep(problem === undefined ? MIN_INTERVAL_AFTER_DELETION_MS : MIN_INTERVAL_MS, signal)
    if (problem !== undefined || isQuotaFreed) return
    const rest = intervalSignal(clock, MIN_INTERVAL_MS - MIN_INTERVAL_AFTER_DELETION_MS, signal)
    await quotaFreed.next(rest.signal).catch(() => undefined)
    rest.cancel()
  }

  return {
    current() {
      if (last === undefined) return undefined
      const { catalog, requestedAt } = last
      const quota = remainingQuota({
        quota: catalog.quota,
        requestedAt,
        limits: deps.limits(),
        records: deps.records(),
      })
      return { ...catalog, quota }
    },
    latest: () => last?.catalog,
    flavors: () => flavors,
    problem: () => problem,
    refresh: () => refreshRequested.notify(),
    refreshAfterDeletion() {
      refreshRequested.notify()
      const hasQuota = Object.values(last?.catalog.quota ?? {}).some((amount) => amount !== undefined)
      if (!hasQuota || [...deps.records()].some(({ phase }) => phase === 'deleting')) return
      isQuotaFreed = true
      quotaFreed.notify()
    },
    service: {
      name: 'catalog',
      async run({ signal, ready }) {
        ready()
        const runOnce = async () => {
          isQuotaFreed = false
          await poll(signal)
          await pause(signal)
          if (problem !== undefined) refreshRequested.notify()
        }
        await runOnNotify(runOnce, { notifier: refreshRequested, intervalMs: POLL_INTERVAL_MS, clock, signal })
      },
    },
  }
}

function withPrice(flavor: Flavor, { hourly, currency }: PriceTable): Flavor {
  const amount = hourly.get(flavor.id) ?? hourly.get(flavor.name)
  return amount === undefined ? flavor : { ...flavor, price: { amount, currency } }
}

function withGpus(flavor: Flavor, overrides: CatalogPollerDeps['gpus']): Flavor {
  const gpus = overrides?.get(overrides.has(flavor.id) ? flavor.id : flavor.name)
  return gpus === undefined ? flavor : { ...flavor, gpus: gpus ?? undefined }
}
