import { resolveCloud } from '@muster/clusters/definition/definition-clouds.ts'
import type { DeploymentDraft } from '@muster/clusters/deploy/deploy-cluster.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { isCloudEnabled } from '@muster/clusters/planning/machine-targets.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'

/**
 * Refuses a draft whose clouds are all unknown, as happens when it was copied from somebody else. Its plan would
 * only show every running machine being deleted.
 *
 * @throws {DeployError} unknown-cloud
 */
export async function requireKnownCloud(
  api: ApiClient,
  { owner, definition, plan, current }: DeploymentDraft,
  options: CallOptions,
): Promise<void> {
  const enabled = definition.clouds.filter(isCloudEnabled)
  if (owner !== undefined || enabled.length === 0 || plan.quotas.length > 0) return
  const clouds = await allItems((page) => api.clouds.list(page), options)
  if (enabled.some((cloud) => resolveCloud(cloud, clouds) !== undefined)) return
  const available = clouds.map(referenceOf)
  const used = referencesIn(current?.active?.definition).filter((reference) => available.includes(reference))
  const choice =
    used.length === 0 ? `You have ${available.join(', ')}` : `The cluster was last deployed to ${used.join(', ')}`
  throw new DeployError('unknown-cloud', `You have no cloud "${referencesIn(definition).join('" or "')}"`, {
    hint: available.length === 0 ? 'Add one: muster cloud add NAME' : `${choice}. Change "clouds" in the file.`,
  })
}

function referencesIn(definition: ClusterDefinition | undefined): readonly string[] {
  return (definition?.clouds ?? []).filter(isCloudEnabled).map(({ name, cloud = name }) => cloud)
}
