import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { LongestFirst } from './tests/run/longest-first.ts'

const exclude = ['**/node_modules/**', '**/dist/**']

/** Test files of the pages, whose sources only Vite can load. */
const throughVite = ['coordinator/web/test/**/*.test.{ts,tsx}']

/** Test files that need what `npm run test:openstack` and `test:cluster` start. */
const onRealClouds = ['tests/clouds/openstack/*.test.ts', 'tests/cluster/*.test.ts']

/**
 * Test files that start whole machines, networks and clouds, need a Debian tree, build executables, packages and releases, let the
 * shipped agent replace itself, or walk a long way through the pages: `npm run test:machines`.
 */
const onMachines = ['**/*.system.test.ts']

/** Test files that are about PostgreSQL alone. */
const onPostgres = ['coordinator/test/postgres/*.test.ts', 'tests/postgres/*.test.ts']

/** Test files of the store, which are run once more on a PostgreSQL server. */
const onEachStore = ['**/*.store.test.ts']

/** With these, all of the coordinator's queries are reached. Their second run takes long: `npm run test:machines`. */
const routesOnEachStore = [
  'coordinator/test/routes/{clusters,clouds,cloud-access,cloud-users,contexts,deployments,devices,events,exchange,keyring,machines,market,market-clusters,orders,own-account,owned-pairings,pairings,providers,sessions,sharing,groups,shared-clusters,shared-machines,machine-access,usage}.test.ts',
  'tests/sso/replies.test.ts',
]

const withPostgres = {
  exclude,
  globalSetup: 'tests/postgres/global-setup.ts',
  setupFiles: ['tests/postgres/skip-without-server.ts'],
}

export default defineConfig({
  test: {
    // Only for what never ends: a busy machine may need many times as long as an idle one.
    testTimeout: 180_000,
    expect: { poll: { timeout: 60_000 } },
    // On a new machine, Debian trees are built one after the other, in two minutes each.
    hookTimeout: 600_000,
    // More than there are processors: many tests wait for programs. With one more, two processors have no idle moment left.
    maxWorkers: 3,
    // Each worker runs many files and loads what they share once: a third of all work was loading it anew.
    isolate: false,
    // Node loads the sources itself, as it does for the programs. Through Vite, each use of an import is a call of a getter.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: ['tests/run/keep-compiled.ts'],
    sequence: { sequencer: LongestFirst },
    // Tests start the same programs hundreds of times; Node keeps what it has compiled.
    env: { NODE_COMPILE_CACHE: join(import.meta.dirname, '.cache/node') },
    coverage: {
      provider: 'v8',
      include: ['{protocol,contexts,clusters,runtime,vm-agent,image-hooks,coordinator,cli}/src/**'],
    },
    projects: [
      {
        extends: true,
        test: {
          name: 'muster',
          include: [
            '{protocol,contexts,clusters,runtime,mesh,vm-agent,cloud-agent,image-hooks,coordinator,cli,packaging,tests}/**/*.test.ts',
          ],
          exclude: [...exclude, ...throughVite, ...onPostgres, ...onRealClouds, ...onMachines],
        },
      },
      { extends: true, test: { name: 'web', include: throughVite, exclude, experimental: { viteModuleRunner: true } } },
      { extends: true, test: { name: 'system', include: onMachines, exclude } },
      { extends: true, test: { name: 'postgres', include: [...onEachStore, ...onPostgres], ...withPostgres } },
      { extends: true, test: { name: 'system-postgres', include: routesOnEachStore, ...withPostgres } },
    ],
  },
})
