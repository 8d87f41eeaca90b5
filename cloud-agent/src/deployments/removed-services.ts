import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import { type Static, Type } from 'typebox'
import type { Deployment } from './open-deployment.ts'

/** Services that earlier definitions had, the latest first: their machines keep their time to drain. */
export const RemovedServices = Type.Array(Type.Object({ name: Type.String(), drainSeconds: Type.Integer() }))
export type RemovedServices = Static<typeof RemovedServices>

type Known = Pick<Deployment, 'definition' | 'removedServices'>

const MAX_REMOVED = 256

/** The removed services after a new definition, which has these services. Those with the usual time are left out. */
export function removedServices(before: Known | undefined, services: readonly ClusterService[]): RemovedServices {
  return [...(before?.definition.services ?? []), ...(before?.removedServices ?? [])]
    .filter(({ name }) => !services.some((one) => one.name === name))
    .flatMap(({ name, drainSeconds }) => (drainSeconds === undefined ? [] : [{ name, drainSeconds }]))
    .slice(0, MAX_REMOVED)
}

/** What the last definition with this service has said of its drains. */
export function drainSettingOf(
  { definition, removedServices: removed = [] }: Known,
  service: string,
): Pick<ClusterService, 'drainSeconds'> | undefined {
  return definition.services.find(({ name }) => name === service) ?? removed.find(({ name }) => name === service)
}
