import { openStore } from '@muster/coordinator/store/store.ts'
import { MACHINE_SILENT_AFTER_MS } from '@muster/protocol/wire/machines/machines.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Coordinator } from './coordinator.ts'

/** Ids of machines and clouds whose agents have been stopped. */
interface Stopped {
  readonly machines?: readonly string[]
  readonly clouds?: readonly string[]
}

/**
 * Saves a test the minutes after which a stopped agent counts as offline. The coordinator is restarted for it: a running one
 * writes down seconds later whom it has heard.
 */
export async function fallSilent(coordinator: Coordinator, { machines = [], clouds = [] }: Stopped): Promise<void> {
  await coordinator.kill()
  const store = await openStore({ kind: 'sqlite', folder: coordinator.dataFolder }, { mustExist: true })
  const longAgo = systemClock.now() - 2 * MACHINE_SILENT_AFTER_MS
  await store.write(async (tx) => {
    await tx.machines.seen(machines, longAgo)
    await tx.clouds.seen(clouds, longAgo)
  })
  await store.close()
  await coordinator.start()
}
