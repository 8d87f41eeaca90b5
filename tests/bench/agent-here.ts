import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Cloud } from '@muster/cloud-agent/cloud/cloud.ts'
import { createOfferWatch } from '@muster/cloud-agent/exchange/offer-watch.ts'
import { openJournal } from '@muster/cloud-agent/journal/journal.ts'
import { createKeeper, type Keeper } from '@muster/cloud-agent/keeper/keeper.ts'
import type { PlaceChange } from '@muster/cloud-agent/places/ledger.ts'
import { DEFAULT_LIMITS } from '@muster/cloud-agent/places/limits.ts'
import { DEFAULT_SILENCE_LIMIT_MS } from '@muster/cloud-agent/places/silence.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { until } from '../until.ts'

/** The parts of a cloud agent that talk to its cloud, in this process, with machines that join as soon as they are made. */
export interface AgentHere extends AsyncDisposable {
  readonly keeper: Keeper
  /** Wishes for so many workers. */
  wish(count: number): void
  /** Resolves when so many have joined. */
  joined(count: number): Promise<void>
}

/** What machines are made of. */
export interface Order {
  readonly flavor: string
  readonly image: string
}

const CLUSTER = 'clu_00000000000000000000000000'
const FAST = { ...DEFAULT_LIMITS, launchesPerMinute: 10_000, requestsAtOnce: 100 }
const LONG = { timeoutMs: 300_000 }

export async function startAgentHere(cloud: Cloud, clock: Clock, { flavor, image }: Order): Promise<AgentHere> {
  const folder = mkdtempSync(join(tmpdir(), 'muster-agent-here-'))
  const journal = openJournal(join(folder, 'journal.db'))
  const deps = { cloud, journal, clock, random: createSeededRandom(1), log: silentLog }
  /** The mesh tells of members a moment later. */
  const join_ = ({ after: { phase, name } }: PlaceChange) => {
    const event = { type: 'joined', peer: name, address: undefined, isWorker: true } as const
    if (phase === 'booting') setImmediate(() => keeper.tell({ type: 'place', news: { place: name, event } }))
  }
  const userData = new Secret('x'.repeat(800))
  const keeper = createKeeper({
    ...deps,
    agent: 'bench',
    listEveryMs: 60_000,
    silenceLimitMs: DEFAULT_SILENCE_LIMIT_MS,
    limits: () => FAST,
    hooks: {
      requestFor: async () => ({ flavor, image, userData, isPublic: false, isSpot: false }),
      tellMachine: () => undefined,
      onChange: join_,
      onStrays: () => undefined,
      onConsole: () => undefined,
    },
  })
  const onAccount: Parameters<typeof createOfferWatch>[0]['onAccount'] = (account) =>
    keeper.tell({ type: 'account', account })
  const prices = { hourly: new Map(), currency: 'EUR' }
  const hooks = { onAccount, onRepaired: () => undefined, onChange: () => undefined }
  const usage = { limits: () => DEFAULT_LIMITS, places: () => keeper.ledger().places.values() }
  const offers = createOfferWatch({ ...deps, prices, ...usage, ...hooks })
  const stop = new AbortController()
  const services = [keeper.service, offers.service]
  const ended = runServices(services, { signal: stop.signal, stopTimeoutMs: 10_000, clock, log: silentLog })
  keeper.tell({ type: 'deployed', cluster: CLUSTER })
  await until('the first list', () => keeper.ledger().former !== undefined || undefined)
  return {
    keeper,
    wish(count) {
      const size = { flavor, cpus: 1, memoryMiB: 1024 }
      const kind = { isFixed: false, isSingle: false, awaited: 0, dependsOn: [] }
      const services = [{ service: 'worker', count, build: '', size, ...kind }]
      const wish = { cluster: CLUSTER, cloud: 'here', services, drained: new Set<string>() }
      keeper.tell({ type: 'wish', wish, facts: { isReady: () => true } })
    },
    async joined(count) {
      const places = () => [...keeper.ledger().places.values()]
      const isDone = () => places().filter(({ phase }) => phase === 'joined').length === count
      await until(`${count} machines`, () => isDone() || undefined, LONG)
    },
    async [Symbol.asyncDispose]() {
      stop.abort()
      await ended
      journal.close()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}
