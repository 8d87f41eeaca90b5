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
 * Marks stopped agents as offline without waiting minutes. This restarts the coordinator, because a running one flushes
 * last-seen times a few seconds late.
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
