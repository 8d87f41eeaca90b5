import { rm, writeFile } from 'node:fs/promises'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { EXPIRY_WARNING_MS } from '@muster/clusters/status/warnings.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { HostWarning } from '@muster/protocol/wire/clusters/upkeep.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

interface CredentialCheckDeps {
  readonly cloud: Pick<Cloud, 'credentialExpiry'>
  readonly clock: Pick<Clock, 'now'>
  readonly log: Pick<Log, 'warn'>
}

/**
 * Creates a check of the cloud credential's expiry, which queries the cloud once an hour.
 *
 * @param flagFile - exists while there is a warning, so that `muster up` replaces the credential
 */
export function createCredentialCheck({ cloud, clock, log }: CredentialCheckDeps, flagFile: string) {
  let warnings: readonly HostWarning[] = []
  let checkedAt = Number.NEGATIVE_INFINITY
  return async (signal: AbortSignal): Promise<readonly HostWarning[]> => {
    if (cloud.credentialExpiry === undefined || Math.abs(clock.now() - checkedAt) < HOUR_MS) return warnings
    checkedAt = clock.now()
    try {
      const expiry = await cloud.credentialExpiry(signal)
      if (expiry === undefined || expiry - checkedAt > EXPIRY_WARNING_MS) {
        warnings = []
        await rm(flagFile, { force: true })
      } else {
        const message = `its cloud credential expires on ${formatTime(new Date(expiry).toISOString())}, after which no machine is launched or deleted`
        warnings = [{ type: 'credential-expiring', message }]
        await writeFile(flagFile, '')
      }
    } catch (error) {
      if (!signal.aborted) log.warn({ error }, 'cannot check when the cloud credential expires')
    }
    return warnings
  }
}
