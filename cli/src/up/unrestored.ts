import { isSelfScaling } from '@muster/clusters/definition/scalable-services.ts'
import { sumOf } from '@muster/clusters/planning/spread-machines.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import type { ClusterControl } from '../clusters/cluster-control.ts'
import type { CliDeps } from '../deps.ts'
import type { DownFlags, DownPlan } from './plan-down.ts'

/** Lists what is in neither the definition file nor the volumes, so that the next `muster up` lacks it. One phrase each. */
export async function findUnrestored(
  { signal }: CliDeps,
  { coordinator, deleted, stored, removed }: DownPlan,
  { keepDefinition }: DownFlags,
): Promise<readonly string[]> {
  const isLast = removed.some(({ hasCoordinator }) => hasCoordinator)
  const isForgotten = keepDefinition !== true || isLast
  const phrases =
    deleted.length === 0
      ? []
      : ['whatever was done by hand on the machines, outside their volumes, such as packages, groups and "at" jobs']
  for (const { control, deployment, saved } of stored) {
    const { id, name, owner, definition } = control.cluster
    const own = deployment === undefined ? [] : [...describeUnrestored(definition, deployment)]
    if (coordinator.state === 'ready' && owner === undefined && isForgotten) {
      // A token may lack the scope, and a cluster must still be removable.
      const shares = await coordinator.api.clusters.shares.list(id, { signal }).catch((error: unknown) => {
        if (!(error instanceof CodedError)) throw error
      })
      if (shares?.length !== 0) own.push('the access of its co-administrators, and of all it is shared with')
    }
    // Otherwise they are saved in the definition file.
    if (deployment !== undefined && saved === undefined && !isLast) own.push(...(await findUnlistedUsers(control)))
    phrases.push(...own.map((phrase) => `${name}: ${phrase}`))
  }
  return phrases
}

/** Describes the users who were added to the running cluster, and whom its definition does not list. */
async function findUnlistedUsers(control: ClusterControl): Promise<readonly string[]> {
  // A cluster that does not verify must still be removable.
  const current = await control.verified().catch((error: unknown) => {
    if (!(error instanceof CodedError)) throw error
  })
  const listed = new Set(control.cluster.definition.users?.map(({ name }) => name))
  const names = (current?.deployment?.state.roster?.users ?? [])
    .map(({ name }) => name)
    .filter((name) => !listed.has(name))
  return names.length === 0 ? [] : [`the accounts of ${names.join(', ')}, unless the file for "muster up" lists them`]
}

/** Lists the parts of a deployment that commands have set, and that no definition holds. */
export function describeUnrestored(
  { services, secrets = [] }: Pick<ClusterDefinition, 'services' | 'secrets'>,
  {
    machines,
    isPaused,
    leaving = [],
    destination,
  }: Pick<Deployment, 'machines' | 'isPaused' | 'leaving' | 'destination'>,
): readonly string[] {
  const counts = services.flatMap(({ name, kind, min = 0 }) => {
    const count = sumOf(machines.filter(({ service }) => service === name))
    return kind === 'scalable' && !isSelfScaling(services) && count > min
      ? `the count of ${name}, which starts with ${min} instead of ${count}`
      : []
  })
  return [
    ...secrets.map((secret) => `the value of the secret ${secret}; pass it to "muster up" with --secret-file`),
    ...counts,
    ...(isPaused === true ? ['its pause'] : []),
    ...(leaving.length > 0 || destination !== undefined
      ? ['the move of its workers; the clouds are used in their order again']
      : []),
  ]
}
