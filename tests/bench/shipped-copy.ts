import { copyFileSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import type { ShippedProgram } from '@muster/packaging/shipped-program.ts'

/** A copy of a shipped executable. */
export interface ShippedCopy {
  /** The folder that contains the executable under its usual name. */
  readonly folder: string
  readonly file: string
  [Symbol.dispose](): void
}

/** A memory-backed file system. */
const MEMORY = '/dev/shm'

/**
 * Copies this checkout's executable to a RAM disk, if there is one. On a real disk, the reported RSS would depend on
 * the read-ahead setting.
 */
export async function shippedCopy(name: ShippedProgram['name']): Promise<ShippedCopy> {
  const built = await cachedBuild({ name })
  const folder = mkdtempSync(join(existsSync(MEMORY) ? MEMORY : tmpdir(), `${name}-`))
  const file = join(folder, name)
  copyFileSync(built.file, file)
  return { folder, file, [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) }
}
