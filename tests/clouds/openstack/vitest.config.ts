import { defineConfig } from 'vitest/config'

/** Configuration for tests that need the servers of `session.ts`. The default run excludes them. */
export default defineConfig({
  test: {
    include: ['*.test.ts'],
    testTimeout: 1_200_000,
    hookTimeout: 120_000,
    fileParallelism: false,
    // The conformance suites declare their needs as tags, which `main.ts` has checked already.
    strictTags: false,
  },
})
