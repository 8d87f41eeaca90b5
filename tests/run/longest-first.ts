import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/**
 * Test files that take long, roughly by falling time; by hand, since a fresh checkout has measured nothing. A file that is
 * missing here is no mistake as long as it takes less than these.
 */
export const LONG_FILES: readonly string[] = [
  // With `npm run test:machines`.
  'tests/nspawn/machines.system.test.ts',
  'tests/kills/kills.system.test.ts',
  'tests/rig/mesh-rig.system.test.ts',
  'tests/slurm/slurm.system.test.ts',
  'tests/rig/slow-link.system.test.ts',
  'tests/demo/tour.system.test.ts',
  // Clusters mostly wait for their timers, and pages keep a processor busy: they take turns.
  'tests/clouds/vacuum.system.test.ts',
  'tests/browser/owned-machine.system.test.ts',
  'tests/clouds/full-cloud.system.test.ts',
  'tests/htcondor/htcondor.system.test.ts',
  'tests/browser/sharing.system.test.ts',
  'tests/clouds/lost-state.system.test.ts',
  'tests/sso/pages.system.test.ts',
  'tests/clouds/kept-folders.system.test.ts',
  'tests/browser/clouds.system.test.ts',
  'tests/clouds/queue.system.test.ts',
  'tests/browser/clusters.system.test.ts',
  'tests/clouds/thrift.system.test.ts',
  'tests/browser/settings.system.test.ts',
  'tests/clouds/without-coordinator.system.test.ts',
  'tests/browser/whole-way.system.test.ts',
  'tests/browser/update-all.system.test.ts',
  'tests/browser/spine.system.test.ts',
  // Not earlier: some need the Debian trees that are built last.
  'tests/ready-contexts/debian-programs.system.test.ts',
  'tests/ready-contexts/debian-trees.system.test.ts',
  'tests/user-data/cloud-init.system.test.ts',
  'tests/packaging/packages.system.test.ts',
  'vm-agent/test/update/update.system.test.ts',
  'tests/public-contexts/public-contexts.system.test.ts',
  'tests/image-hooks/cloud-init.system.test.ts',
  'tests/image-hooks/debian-tree.system.test.ts',
  'tests/clouds/incus.system.test.ts',
  'vm-agent/test/update/crash.system.test.ts',
  'tests/browser/audit.system.test.ts',
  'tests/image-hooks/executable.system.test.ts',
  'packaging/test/release/release.system.test.ts',
  'tests/clouds/lost-journal.system.test.ts',

  // With `npm test`.
  'tests/simulation/mesh/membership.system.test.ts',
  'tests/faults/pairing-faults.test.ts',
  'vm-agent/test/apply/crash.system.test.ts',
  'coordinator/test/serve.system.test.ts',
  'tests/simulation/cluster/scenarios.test.ts',
  'tests/pairing/agent-pairing.test.ts',
  'tests/clouds/deployed-cluster.test.ts',
  'tests/simulation/mesh/mutations.system.test.ts',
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
