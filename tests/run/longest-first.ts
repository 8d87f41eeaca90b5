import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/**
 * Test files that take long, roughly by falling time; by hand, since a fresh checkout has measured nothing. A file that is
 * missing here is no mistake as long as it takes less than these.
 */
export const LONG_FILES: readonly string[] = [
  // With `npm run test:machines`.
  'tests/nspawn/machines.test.ts',
  'tests/kills/kills.test.ts',
  'tests/rig/mesh-rig.test.ts',
  'tests/slurm/slurm.test.ts',
  'tests/rig/slow-link.test.ts',
  'tests/world/tour.test.ts',
  // Clusters mostly wait for their timers, and pages keep a processor busy: they take turns.
  'tests/clouds/vacuum.test.ts',
  'tests/browser/owned-machine.test.ts',
  'tests/clouds/full-cloud.test.ts',
  'tests/htcondor/htcondor.test.ts',
  'tests/browser/sharing.test.ts',
  'tests/clouds/lost-state.test.ts',
  'tests/sso/pages.test.ts',
  'tests/clouds/kept-folders.test.ts',
  'tests/browser/clouds.test.ts',
  'tests/clouds/queue.test.ts',
  'tests/browser/clusters.test.ts',
  'tests/clouds/thrift.test.ts',
  'tests/browser/settings.test.ts',
  'tests/clouds/without-coordinator.test.ts',
  'tests/browser/whole-way.test.ts',
  'tests/browser/update-all.test.ts',
  'tests/browser/spine.test.ts',
  // Not earlier: some need the Debian trees that are built last.
  'tests/ready-contexts/debian-programs.test.ts',
  'tests/ready-contexts/debian-trees.test.ts',
  'tests/user-data/cloud-init.test.ts',
  'tests/packaging/packages.test.ts',
  'vm-agent/test/update/update.test.ts',
  'tests/public-contexts/public-contexts.test.ts',
  'tests/image-hooks/cloud-init.test.ts',
  'tests/image-hooks/debian-tree.test.ts',
  'tests/clouds/incus.test.ts',
  'vm-agent/test/update/crash.test.ts',
  'tests/browser/audit.test.ts',
  'tests/image-hooks/executable.test.ts',
  'packaging/test/release/release.test.ts',
  'tests/clouds/lost-journal.test.ts',

  // With `npm test`.
  'tests/simulation/mesh/membership.test.ts',
  'tests/faults/pairing-faults.test.ts',
  'vm-agent/test/apply/crash.test.ts',
  'coordinator/test/serve.test.ts',
  'tests/simulation/cluster/scenarios.test.ts',
  'tests/pairing/agent-pairing.test.ts',
  'tests/clouds/deployed-cluster.test.ts',
  'tests/simulation/mesh/mutations.test.ts',
  'vm-agent/test/assignment/assignment-service.test.ts',
  'tests/browser/market.test.ts',
  'mesh/test/transport/libp2p/dying.test.ts',
]

const RANKS: ReadonlyMap<string, number> = new Map(LONG_FILES.map((path, rank) => [path, rank]))

/**
 * Puts long files before all others, whose order stays. A file that two projects run is there twice.
 *
 * @param pathOf - from the root of the checkout
 */
export function longestFirst<T>(files: readonly T[], pathOf: (file: T) => string): T[] {
  const rankOf = (file: T) => RANKS.get(pathOf(file)) ?? LONG_FILES.length
  return files.toSorted((left, right) => rankOf(left) - rankOf(right))
}

/**
 * Starts long files first: one that is started last would run alone, with one processor idle for as long as it takes.
 * All others follow as vitest orders them.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const { root } = this.ctx.config
    return longestFirst(sorted, ({ moduleId }) => relative(root, moduleId))
  }
}
