import { machineName } from '@muster/clusters/definition/slots.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { type Static, Type } from 'typebox'
import type { Instance } from '../cloud/cloud.ts'
import { readPlaceName } from '../cloud/place-name.ts'
import type { Ledger } from '../places/ledger.ts'

/**
 * One machine as journal and cloud know it. `own` it has a place here · `missing` it has one, and the cloud does not list it ·
 * `surplus` it bears this cloud's mark and has no place; it is deleted · `former` so does it, and its cluster was not deployed
 * to this agent: it stays · `foreign` it belongs to another agent
 */
export const ListedMachine = Type.Object({
  kind: Type.Enum(['own', 'missing', 'surplus', 'former', 'foreign']),
  name: Type.String(),
  cluster: Type.Optional(Type.String()),
  /** `SERVICE-SLOT`. */
  machine: Type.Optional(Type.String()),
  phase: Type.Optional(Type.String()),
  instance: Type.Optional(Type.String()),
  state: Type.Optional(Type.String()),
  addresses: Type.Array(Type.String()),
})
export type ListedMachine = Static<typeof ListedMachine>

/** Journal and cloud side by side. @param agent - the mark of this agent */
export function listMachines(
  { places, deployed }: Pick<Ledger, 'places' | 'deployed'>,
  instances: readonly Instance[],
  agent: string,
): readonly ListedMachine[] {
  const own = [...places.values()]
  const placed = own.map((place): ListedMachine => {
    const shown = instances.find(({ id, mark }) => id === place.instance || mark?.name === place.name)
    return {
      kind: place.instance !== undefined && shown === undefined ? 'missing' : 'own',
      name: place.name,
      cluster: place.cluster,
      machine: machineName(place.slot),
      phase: place.maintenance === undefined ? place.phase : 'maintenance',
      ...(place.instance === undefined ? {} : { instance: place.instance }),
      ...(shown === undefined ? {} : { state: shown.state }),
      addresses: [...(shown?.addresses ?? [])],
    }
  })
  const known = new Set(own.map(({ instance }) => instance))
  const names = new Set(own.map(({ name }) => name))
  const others = instances.flatMap(({ id, mark, state, addresses }): ListedMachine[] => {
    if (mark === undefined || known.has(id) || (mark.agent === agent && names.has(mark.name))) return []
    const isKnown = deployed.has(readPlaceName(mark.name)?.clusterTag ?? '')
    const kind = mark.agent !== agent ? 'foreign' : isKnown ? 'surplus' : 'former'
    return [{ kind, name: mark.name, instance: id, state, addresses: [...addresses] }]
  })
  return [...placed.toSorted(byMachine), ...others.toSorted(byMachine)]
}

function byMachine(left: ListedMachine, right: ListedMachine): number {
  const key = ({ cluster = '', machine = '', name }: ListedMachine) => `${cluster} ${machine} ${name}`
  return compareStrings(key(left), key(right))
}
