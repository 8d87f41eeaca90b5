import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { defineTags } from './tests/needs/tags.ts'
import { LongestFirst } from './tests/run/sequencer.ts'
import { OWN_RUNNER_FILES } from './tests/run/system-tests.ts'

/**
 * A test's tier is in its file name; see CONTRIBUTING.md.
 *
 * - `*.test.ts`: unit
 * - `*.integration.test.ts`: integration
 * - `*.store.test.ts`: integration, on SQLite and again on PostgreSQL
 * - `*.postgres.test.ts`: integration, on PostgreSQL only
 * - `*.system.test.ts`: system
 */
const named = (suffixes: string) => [`**/*.${suffixes}.test.ts`]

const exclude = ['**/node_modules/**', '**/dist/**', '.cache/**']

/** Unit tests of the web pages, whose sources only Vite can load. */
const web = ['coordinator/web/test/**/*.test.{ts,tsx}']
const notUnit = named('{integration,store,postgres,system}')

const withPostgres = {
  exclude,
  globalSetup: 'tests/postgres/global-setup.ts',
  setupFiles: ['tests/postgres/tag-tests.ts'],
}

export default defineConfig({
  test: {
    tags: defineTags(),
    // Only catches tests that hang: a busy machine can be many times slower than an idle one.
    testTimeout: 180_000,
    expect: { poll: { timeout: 60_000 } },
    // On a new machine, Debian trees are built one after another, and each takes two minutes.
    hookTimeout: 600_000,
    // One more than the two processors we target, because many tests wait for child processes.
    maxWorkers: 3,
    sequence: { sequencer: LongestFirst },
    // Each worker loads shared modules once for all its files. Reloading them was a third of the run time.
    isolate: false,
    // Node loads the sources directly, as it does in production. Through Vite, every use of an import calls a getter.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: ['tests/run/keep-compiled.ts', 'tests/run/seed-properties.ts', 'tests/run/check-foreign-resources.ts'],
    // Tests start the same programs hundreds of times, so Node's compile cache pays off.
    env: { NODE_COMPILE_CACHE: join(import.meta.dirname, '.cache/node') },
    coverage: {
      provider: 'v8',
      include: [
        '{protocol,contexts,clusters,runtime,mesh,vm-agent,clouds,cloud-agent,image-hooks,coordinator,gateway,local-vm,jobs,cli}/src/**',
      ],
    },
    // Vitest starts projects in alphabetical order, so the slower integration tests begin before the unit tests.
    projects: [
      { extends: true, test: { name: 'unit', include: ['**/*.test.ts'], exclude: [...exclude, ...web, ...notUnit] } },
      { extends: true, test: { name: 'unit-web', include: web, exclude, experimental: { viteModuleRunner: true } } },
      { extends: true, test: { name: 'integration', include: named('{integration,store}'), exclude } },
      { extends: true, test: { name: 'integration-postgres', include: named('{store,postgres}'), ...withPostgres } },
      {
        extends: true,
        test: {
          name: 'system',
          include: named('system'),
          exclude: [...exclude, ...OWN_RUNNER_FILES],
          setupFiles: ['tests/run/share-processors.ts'],
        },
      },
      // The route tests reach every query of the coordinator, so they run again on PostgreSQL.
      {
        extends: true,
        test: {
          name: 'system-postgres',
          include: ['coordinator/test/routes/**/*.test.ts'],
          ...withPostgres,
          // The throttling tests step a virtual clock, which does not wait for a database server.
          // The restore tests use the coordinator's own backup, which exists only for SQLite.
          exclude: [...exclude, '**/accounts.integration.test.ts', '**/clusters/restore.integration.test.ts'],
        },
      },
    ],
  },
})
