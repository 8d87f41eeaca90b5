import { createHash, type Hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Architecture, canRun } from './architecture.ts'
import { filesOf } from './executable.ts'
import { nodePin } from './node-binary.ts'
import type { ShippedProgram } from './shipped-program.ts'
import type { BundledPart } from './split-bundle.ts'

/** Build sources that affect the bytes of every executable. */
const BUILD_SOURCES = [
  'executable.ts',
  'inject.ts',
  'libatomic.ts',
  'code-cache.ts',
  '../../runtime/src/files/executable-delta.ts',
  'build-program.ts',
  '../../runtime/src/files/attached-files.ts',
]

/** Returns a hex digest of everything that determines an executable's bytes. */
export function digestOfProgram(input: {
  readonly root: string
  readonly program: ShippedProgram
  readonly architecture: Architecture
  /** Main file of the bundle. */
  readonly main: string
  readonly parts: readonly BundledPart[]
  /** Digest of the VM agent that it carries, if any. */
  readonly agentDigest?: string | undefined
}): string {
  const { root, program, architecture, main, parts } = input
  const hash = createHash('sha256')
  const node = { ...nodePin(architecture), hasCodeCache: canRun(architecture) }
  hash.update(JSON.stringify([node, program.name, program.flags, program.cachesChunks, input.agentDigest]))
  addFile(hash, 'main', main)
  for (const { key, file } of parts) addFile(hash, key, file)
  for (const maker of BUILD_SOURCES) addFile(hash, maker, join(import.meta.dirname, maker))
  for (const [key, file] of program.assets.flatMap((path) => filesOf(root, path))) addFile(hash, key, file)
  return hash.digest('hex').slice(0, 32)
}

function addFile(hash: Hash, name: string, file: string): void {
  const content = readFileSync(file)
  hash.update(`\0${name}\0${content.length}\0`).update(content)
}
