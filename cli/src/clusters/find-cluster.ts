import { findCluster as findStored } from '@muster/clusters/sharing/find-cluster.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'

/**
 * Finds a cluster by name or ID, or a shared definition by `OWNER/NAME`.
 *
 * @throws {CliError} not-found; {ApiError}
 */
export async function findCluster(deps: CliDeps, api: ApiClient, reference: string): Promise<Cluster> {
  const call = { signal: deps.signal }
  if (/^clu_[0-9a-z]{26}$/.test(reference)) {
    // An id names no owner, so the coordinator could pass off one of the user's own clusters as someone else's.
    const { isAdministered: _isAdministered, ...cluster } = (await api.clusters.get(reference, call)).value
    return cluster
  }
  const [owner, name = reference] = reference.includes('/') ? reference.split('/') : []
  const found = await findStored(api, { owner, name }, call)
  if (found !== undefined) return found
  throw new CliError('not-found', `You have no cluster named "${reference}"`, {
    hint: 'Run "muster cluster list" to see your clusters.',
  })
}
