import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'

/** A definition key that affects a real cluster but is ignored by the simulation. */
export interface UnsimulatedKey {
  readonly key: string
  readonly why: string
}

/** Lists the keys in this definition that would make a real cluster behave differently from the simulation. */
export function unsimulatedKeys({ services, budget, endsAt }: ClusterDefinition): readonly UnsimulatedKey[] {
  const keys: readonly (readonly [key: string, isThere: boolean, why: string])[] = [
    ['budget', budget?.amount !== undefined, 'prices are not known offline; only a "machineHours" budget is simulated'],
    ['endsAt', endsAt !== undefined, 'the trace has its own dates, so the cluster runs until all jobs are done'],
    ['spot', services.some(({ spot }) => spot !== undefined), 'spot evictions are not simulated'],
    ['moveForPrice', services.some(({ moveForPrice }) => moveForPrice === true), 'prices are not known offline'],
  ]
  return keys.flatMap(([key, isSet, why]) => (isSet ? [{ key, why }] : []))
}
