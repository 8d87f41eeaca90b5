import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'

/** Something in a definition that a real cluster follows, and a simulated one does not. */
export interface UnsimulatedKey {
  readonly key: string
  readonly why: string
}

/** What would make a real cluster differ from the simulation of this definition. */
export function unsimulatedKeys({ services, budget, endsAt }: ClusterDefinition): readonly UnsimulatedKey[] {
  const keys: readonly (readonly [key: string, isThere: boolean, why: string])[] = [
    ['budget', budget?.amount !== undefined, 'prices are not known offline; a budget of machineHours is applied'],
    ['endsAt', endsAt !== undefined, 'the jobs are of another time, and the cluster stays for all of them'],
    ['spot', services.some(({ spot }) => spot !== undefined), 'no machine is taken back'],
    ['moveForPrice', services.some(({ moveForPrice }) => moveForPrice === true), 'prices are not known offline'],
  ]
  return keys.flatMap(([key, isThere, why]) => (isThere ? [{ key, why }] : []))
}
