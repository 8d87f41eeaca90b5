import { defineConfig } from 'vitest/config'

/** Configuration for a run that exists only to be killed. The regular run does not pick up its test file. */
export default defineConfig({ test: { include: ['endless.ts'], testTimeout: 600_000 } })
