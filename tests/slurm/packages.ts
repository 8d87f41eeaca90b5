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

/** Without a configuration, Debian 13's slurmd would hold up the boot for 90 seconds. */
const ONLY_IF_CONFIGURED = {
  '/etc/systemd/system/slurmd.service.d/configured.conf': '[Unit]\nConditionPathExists=/etc/slurm/slurm.conf\n',
}

/** The options of a stock machine whose image already has those packages, and `more`. */
export function withSlurmInstalled(release: Release, more: readonly string[] = []) {
  return { release, installed: [...slurmPackages(release), ...more], files: ONLY_IF_CONFIGURED }
}
