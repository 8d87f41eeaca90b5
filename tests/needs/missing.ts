import { type BasicNeed, type Need, REQUIREMENTS, RIGS } from './catalog.ts'

/** Replaces each rig by what it needs, without duplicates. */
export function expandNeeds(needs: readonly Need[]): readonly BasicNeed[] {
  const isRig = (need: Need): need is keyof typeof RIGS => need in RIGS
  return [...new Set(needs.flatMap((need): readonly BasicNeed[] => (isRig(need) ? RIGS[need] : [need])))]
}

/** Probes this machine, and returns what it lacks for the given needs. */
export function findMissing(needs: readonly Need[]): readonly BasicNeed[] {
  return expandNeeds(needs).filter((need) => !REQUIREMENTS[need].isMet())
}

/** Whether a need is met, for the optional part of a setup. To skip a test, tag it instead. */
export function isAvailable(need: Need): boolean {
  return findMissing([need]).length === 0
}

/** For benchmarks and other runners without tags. @returns "needs root, lxd", or undefined if nothing is missing */
export function explainMissing(...needs: readonly Need[]): string | undefined {
  const missing = findMissing(needs)
  return missing.length === 0 ? undefined : `needs ${missing.join(', ')}`
}
