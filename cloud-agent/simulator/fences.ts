import type { Slot } from '@muster/mesh/mesh.ts'
import type { Ledger } from '../src/places/ledger.ts'

/**
 * Tells whether a member of a later generation has a place: its cluster does not let the former one in again. The members of
 * a ledger are counted once, as this is asked for all machines in each step.
 */
export function createFences(): (ledger: Ledger, slot: Slot) => boolean {
  let counted: Ledger['places'] | undefined
  let latest: ReadonlyMap<string, number> = new Map()
  return (ledger, slot) => {
    if (counted !== ledger.places) latest = latestGenerations(ledger)
    counted = ledger.places
    return latest.size > 0 && (latest.get(keyOf(slot)) ?? 0) > slot.generation
  }
}

function latestGenerations({ places }: Ledger): ReadonlyMap<string, number> {
  const latest = new Map<string, number>()
  for (const { slot, peer } of places.values()) {
    // The first generation fences nobody off.
    if (peer === undefined || slot.generation === 1) continue
    latest.set(keyOf(slot), Math.max(latest.get(keyOf(slot)) ?? 0, slot.generation))
  }
  return latest
}

function keyOf({ service, slot }: Slot): string {
  return `${service} ${slot}`
}
