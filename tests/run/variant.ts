import type { Release } from '../image/recipe.ts'

/** A second configuration of some system tests. The suite runs their default, and the release tier runs this. */
export type Variant = 'bare-workstation' | 'debian-12' | 'firewalld' | 'long-year' | 'native-network' | 'on-htcondor'

/** Whether the runner has selected this variant. */
export function isVariant(variant: Variant): boolean {
  return process.env['MUSTER_VARIANT'] === variant
}

/** The Debian releases on which this run tests contexts. */
export const TESTED_RELEASES: readonly Release[] = isVariant('debian-12') ? ['bookworm'] : ['trixie']

/** The batch system on which this run tests `muster run`. */
export const TESTED_BATCH = isVariant('on-htcondor') ? 'HTCondor' : 'Slurm'
