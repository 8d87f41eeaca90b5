import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { onTestFinished } from 'vitest'
import type { MeshStorageDeps } from '../../src/storage/open-mesh-storage.ts'
import { START } from '../trust/cluster.ts'

/** Returns a unique path that does not exist yet. Anything created there is removed when the test ends. */
export function newFolder(): string {
  const base = mkdtempSync(join(tmpdir(), 'muster-keeping-'))
  onTestFinished(() => rmSync(base, { recursive: true, force: true, maxRetries: 5 }))
  return join(base, 'folder')
}

/** What was written to the log, by message. */
export interface Logged {
  readonly warnings: string[]
}

/** Returns storage dependencies with a log that tests can inspect. */
export function storageDeps(seed = 1): MeshStorageDeps & Logged {
  const warnings: string[] = []
  const log = {
    debug: () => undefined,
    info: () => undefined,
    warn: (_: unknown, message: string) => void warnings.push(message),
    error: () => undefined,
    child: () => log,
  }
  return { clock: { now: () => START }, random: createSeededRandom(seed), log, warnings }
}
