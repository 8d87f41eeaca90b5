import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Static, Type } from 'typebox'
import type { Deployment } from './open-deployment.ts'

/** Services removed from the definition, most recent first. Their remaining machines keep their drain timeout. */
export const RemovedServices = Type.Array(Type.Object({ name: Type.String(), drainSeconds: Type.Integer() }))
export type RemovedServices = Static<typeof RemovedServices>

type ServiceHistory = Pick<Deployment, 'definition' | 'removedServices'>

const MAX_REMOVED = 256

/**
 * Updates the list of removed services for a new definition that has these `services`. Services with the default drain
 * timeout are omitted.
 */
export function removedServices(
  before: ServiceHistory | undefined,
  services: readonly ClusterService[],
): RemovedServices {
  return [...(before?.definition.services ?? []), ...(before?.removedServices ?? [])]
    .filter(({ name }) => !services.some((item) => item.name === name))
    .flatMap(({ name, drainSeconds }) => (drainSeconds === undefined ? [] : [{ name, drainSeconds }]))
    .slice(0, MAX_REMOVED)
}

/** The drain timeout from the latest definition that included the service. */
export function drainSettingOf(
  { definition, removedServices: removed = [] }: ServiceHistory,
  service: string,
): Pick<ClusterService, 'drainSeconds'> | undefined {
  return definition.services.find(({ name }) => name === service) ?? removed.find(({ name }) => name === service)
}
