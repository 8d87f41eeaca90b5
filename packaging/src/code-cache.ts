import { readFileSync, writeFileSync } from 'node:fs'
import { runExecutable } from './architecture.ts'
import { BuildError } from './build-error.ts'
import type { BundledPart } from './split-bundle.ts'

/**
 * V8 seeds its string hashes randomly, so code caches are not reproducible. A fixed seed makes them reproducible, but
 * V8 then accepts the cache only under the same flag, and a publicly known seed would allow hash flooding. So the cache
 * is built with a fixed seed and then patched with the flag hash of an unseeded V8. This is safe because V8 rehashes
 * all strings when it loads a cache.
 */
export const FIXED_HASH_SEED = '--hash-seed=1'

/** Offset of the flag hash. A code cache starts with four 32-bit fields: magic number, version, source and flags. */
const FLAGS_OFFSET = 12
const MAGIC_BYTES = 8
const HEADER_SCRIPT = 'new vm.Script("0").createCachedData().toString("hex", 0, 16)'
const CACHE_SCRIPT = `for (const file of process.argv.slice(1))
  fs.writeFileSync(file + '.cache', new vm.Script(fs.readFileSync(file, 'utf8')).createCachedData())`

/**
 * Writes a code cache beside each chunk. Compiling the chunks is otherwise over a third of a short command's time.
 *
 * @param node - the binary that will run them, with `flags`
 * @returns the caches, as `inside/run-parts.ts` looks for them
 */
export function cacheParts(
  parts: readonly BundledPart[],
  node: string,
  flags: readonly string[],
): readonly BundledPart[] {
  runExecutable(node, [...flags, FIXED_HASH_SEED, '--eval', CACHE_SCRIPT, ...parts.map(({ file }) => file)])
  const desired = cacheHeader(node, flags)
  const caches = parts.map(({ key, file }) => ({ key: `${key}.cache`, file: `${file}.cache` }))
  for (const { file } of caches) {
    const bytes = readFileSync(file)
    desired.copy(bytes, FLAGS_OFFSET, FLAGS_OFFSET)
    writeFileSync(file, bytes)
  }
  return caches
}

/**
 * Patches the code cache in a blob so that Node accepts it with these flags and a random hash seed.
 *
 * @param node - the binary that created the blob with `flags` and {@link FIXED_HASH_SEED}
 * @throws {BuildError} if the blob does not contain exactly one such cache
 */
export function unseedCodeCache(blob: Uint8Array, node: string, flags: readonly string[]): Uint8Array {
  const made = cacheHeader(node, [...flags, FIXED_HASH_SEED])
  const desired = cacheHeader(node, flags)
  const bytes = Buffer.from(blob)
  const magic = made.subarray(0, MAGIC_BYTES)
  const found: number[] = []
  for (let at = bytes.indexOf(magic); at !== -1; at = bytes.indexOf(magic, at + 1)) {
    if (bytes.subarray(at + FLAGS_OFFSET, at + FLAGS_OFFSET + 4).equals(made.subarray(FLAGS_OFFSET))) found.push(at)
  }
  const [cache, ...others] = found
  if (cache === undefined || others.length > 0) {
    throw new BuildError(
      `the blob contains ${found.length} code caches instead of one`,
      'This Node version uses a different layout. See packaging/src/code-cache.ts.',
    )
  }
  desired.copy(bytes, cache + FLAGS_OFFSET, FLAGS_OFFSET)
  return bytes
}

function cacheHeader(node: string, flags: readonly string[]): Buffer {
  return Buffer.from(runExecutable(node, [...flags, '--print', HEADER_SCRIPT]).trim(), 'hex')
}
