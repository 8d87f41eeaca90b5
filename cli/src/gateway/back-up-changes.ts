import { readCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { refreshBackups } from '@muster/gateway/remote/gateway-backups.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import type { CliDeps } from '../deps.ts'
import { gatewayDeps } from './gateway-deps.ts'

const INTERVAL_MS = 15_000
const LAST_BACKUP_TIMEOUT_MS = 20_000
/** Delay before the backup of a deployment, during which the gateway is busy launching its machines. */
const LAUNCH_MS = 5000

/** Renews the backups while a deployment is followed, instead of at the end of the command. Disposing of it waits for that. */
export function startBackup(deps: CliDeps): AsyncDisposable {
  const due = new AbortController()
  const finished = deps.clock
    .sleep(LAUNCH_MS, due.signal)
    .catch(() => undefined)
    .then(() => refreshBackups(gatewayDeps(deps)))
  return {
    async [Symbol.asyncDispose]() {
      due.abort()
      await finished
    },
  }
}

/**
 * Backs a gateway up after each change that the pages sign, and once more when `deps.signal` aborts. Otherwise a restore
 * would bring back a user who was removed there.
 */
export async function backUpChanges(deps: CliDeps, api: ApiClient, gateway: string): Promise<void> {
  const { clock, signal } = deps
  const readClusters = async () => {
    const client = await openOwnerClient(deps, api)
    for (const cluster of await allItems((page) => api.clusters.list(page), { signal }))
      if (cluster.owner === undefined) await readCluster(client, cluster, { signal, force: true })
  }
  while (!signal.aborted) {
    // The pages show it if the coordinator fails.
    await clock
      .sleep(INTERVAL_MS, signal)
      .then(readClusters)
      .catch(() => undefined)
    await refreshBackups(gatewayDeps(deps))
  }
  deps.terminal.note('Backing up the gateway.')
  const limit = timeoutSignal(clock, LAST_BACKUP_TIMEOUT_MS)
  await refreshBackups(gatewayDeps({ ...deps, signal: limit.signal }), gateway)
  if (limit.signal.aborted) deps.terminal.warn('the backup timed out; "muster up" tries again.')
  limit.cancel()
}
