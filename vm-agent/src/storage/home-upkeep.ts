import { mkdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { quotaVolumeOf, stateFolderOf } from '@muster/contexts/resources/cluster-setup.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import type { HostWarning } from '@muster/protocol/wire/clusters/upkeep.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { syncCrontabs } from './crontabs.ts'
import { enforceQuotas } from './home-quotas.ts'
import type { AssignedStorage, StorageCheckDeps } from './storage-check.ts'

/** Dependencies of `createHomeUpkeep`. */
export interface HomeUpkeepDeps extends Omit<StorageCheckDeps, 'reapply'> {
  readonly log: Log
  readonly stateDirectory: string
  record(): AssignedStorage | undefined
}

/** On a machine with users and a volume, keeps their crontabs on that volume, and their quotas in force. */
export interface HomeUpkeep {
  readonly service: Service
  warnings(): readonly HostWarning[]
}

const INTERVAL_MS = 10_000
/** Interval between checks of the quotas while the assignment stays the same. */
const QUOTA_INTERVAL_MS = 5 * MINUTE_MS

/** Creates the service. Nothing that fails here affects the machine's state. */
export function createHomeUpkeep({ clock, log, system, run, stateDirectory, record }: HomeUpkeepDeps): HomeUpkeep {
  let quotas: { readonly assigned: AssignedStorage; readonly at: number; readonly isEnforced: boolean } | undefined
  let withoutCrontab: readonly string[] = []
  let hasFailed = false

  async function applyQuotas(setup: MachineSetup, state: string, signal: AbortSignal): Promise<boolean> {
    const volume = quotaVolumeOf(setup)
    if (volume === undefined) return true
    const space = await system.probe(volume.mount)
    if ('problem' in space) return false
    // A restore onto another volume brings this file along, but not the limits.
    const file = join(state, `quotas-${volume.id}.json`)
    return await enforceQuotas({ mount: volume.mount, space, users: setup.users ?? [], file }, (argv) =>
      run(argv, signal),
    )
  }

  async function runOnce(signal: AbortSignal): Promise<void> {
    const assigned = record()
    const setup = assigned?.assignment.setup
    const state = stateFolderOf(setup)
    const isApplied = assigned?.outcome?.phase === 'configured' || assigned?.outcome?.phase === 'partial'
    if (!isApplied || setup?.users === undefined || state === undefined) return
    if (!(await system.isMounted(dirname(state)))) return
    // The daemons must be able to enter it.
    await mkdir(state, { recursive: true, mode: 0o755 })
    withoutCrontab = await syncCrontabs(
      ['root', ...setup.users.map(({ name }) => name)],
      { spool: '/var/spool/cron', saved: join(state, 'crontabs'), agreed: join(stateDirectory, 'crontabs') },
      async (user, file) => (await run(['crontab', '-u', user, file], signal)) !== undefined,
    )
    const at = clock.monotonic()
    if (signal.aborted || (quotas?.assigned === assigned && at - quotas.at < QUOTA_INTERVAL_MS)) return
    quotas = { assigned, at, isEnforced: await applyQuotas(setup, state, signal) }
  }

  return {
    warnings() {
      const warnings: HostWarning[] = []
      if (quotas?.isEnforced === false)
        warnings.push({ type: 'quotas-unenforced', message: 'the home has no quotas, so one user can fill it' })
      const [first, ...others] = withoutCrontab
      const more = others.length === 0 ? '' : ` and ${others.length} more`
      if (first !== undefined)
        warnings.push({
          type: 'crontabs-inactive',
          message: `the saved crontab of ${first}${more} cannot be installed`,
        })
      return warnings
    },
    service: {
      name: 'home upkeep',
      async run({ signal, ready }) {
        ready()
        // The pause comes first, so that a last round saves the crontabs during a shutdown.
        while (!signal.aborted) {
          await clock.sleep(INTERVAL_MS, signal).catch(() => undefined)
          try {
            await runOnce(signal)
            hasFailed = false
          } catch (error) {
            if (!hasFailed && !signal.aborted) log.warn({ error }, 'cannot save crontabs or set quotas; retrying')
            hasFailed = true
          }
        }
      },
    },
  }
}
