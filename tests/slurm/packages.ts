import type { Release } from '../image/recipe.ts'

/** The Debian packages that the `[slurm]` plugin installs on a head and its workers. */
export function slurmPackages(release: Release): readonly string[] {
  const database = ['slurmdbd', 'mariadb-server-core', 'mariadb-client-core']
  return [
    'munge',
    'slurmctld',
    'slurmd',
    'slurm-client',
    'nftables',
    ...database,
    ...(release === 'bookworm' ? ['libpmix2'] : []),
  ]
}
