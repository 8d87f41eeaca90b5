import type { Release } from '../image/recipe.ts'

/** A second configuration of some system tests. The suite runs their default, and the release tier runs this. */
export type Variant = 'debian-12' | 'firewalld' | 'native-network'

/** Whether the runner has selected this variant. */
export function isVariant(variant: Variant): boolean {
  return process.env['MUSTER_VARIANT'] === variant
}

/** The Debian releases on which this run tests contexts. */
export const TESTED_RELEASES: readonly Release[] = isVariant('debian-12') ? ['bookworm'] : ['trixie']
