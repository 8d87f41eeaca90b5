import { defineConfig } from 'vitest/config'

/**
 * Configuration for tests that need the clouds of `main.ts`. The default run excludes them. Each step depends on the
 * previous ones.
 */
export default defineConfig({
  test: {
    include: ['*.test.ts'],
    fileParallelism: false,
    testTimeout: 1_800_000,
    hookTimeout: 600_000,
    bail: 1,
    reporters: ['verbose'],
  },
})
