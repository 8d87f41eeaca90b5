import type { HealthCheck } from '@muster/protocol/wire/coordinator/administration.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Store } from '../store/store.ts'

const MIB = 1024 * 1024

/** Checks everything that is required to serve requests. */
export type CheckHealth = () => Promise<readonly HealthCheck[]>

/** The dependencies of the readiness check. */
export interface HealthDeps {
  readonly store: Store
  readonly clock: Clock
}

/** Creates the check. */
export function createHealthCheck({ store, clock }: HealthDeps): CheckHealth {
  async function timed(name: HealthCheck['name'], check: () => Promise<string>): Promise<HealthCheck> {
    const start = clock.monotonic()
    const rounded = () => Math.round((clock.monotonic() - start) * 10) / 10
    try {
      const detail = await check()
      return { name, isOk: true, detail, durationMs: rounded() }
    } catch (error) {
      return { name, isOk: false, detail: error instanceof Error ? error.message : 'failed', durationMs: rounded() }
    }
  }
  return async () => [
    await timed('store', async () => {
      await store.ping()
      return store.kind
    }),
    await timed('migrations', async () => {
      const { applied, pending } = await store.migrations()
      if (pending.length > 0) throw new Error(`not applied: ${pending.join(', ')}`)
      return applied.at(-1) ?? 'none'
    }),
    await timed('disk', async () => diskDetail(store)),
  ]
}

function diskDetail(store: Store): string {
  const space = store.diskSpace()
  if (space === undefined) return 'the data is on a database server'
  const freeMiB = Math.floor(space.freeBytes / MIB)
  if (space.freeBytes >= space.reservedBytes) return `${freeMiB} MiB free`
  throw new Error(`only ${freeMiB} MiB free: new data is rejected; sign-ins and deletions still work`)
}
