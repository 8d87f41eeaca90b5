import { parseArgs } from 'node:util'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { cacheFolder } from '../machine-cache.ts'
import { buildImage } from './build-image.ts'
import { VARIANTS } from './recipe.ts'

/**
 * `builder.ts stock|baked [--batch] [--disk] [--archive] [--agent FILE]`: builds whatever is not cached, and prints the
 * image as JSON. The caller must hold the cache lock.
 */
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    batch: { type: 'boolean', default: false },
    disk: { type: 'boolean', default: false },
    archive: { type: 'boolean', default: false },
    agent: { type: 'string' },
  },
})
const report = (line: string) => process.stderr.write(`image: ${line}\n`)

try {
  const variant = VARIANTS.find((name) => name === positionals[0])
  if (variant === undefined) throw new Error(`specify one of: ${VARIANTS.join(', ')}`)
  const agent = async () => values.agent ?? (await cachedBuild()).file
  const { batch: hasBatch, disk: hasDisk, archive: hasArchive } = values
  const spec = { variant, hasBatch, hasDisk, hasArchive, agent }
  const image = await buildImage(cacheFolder(process.env, 'images'), spec, report)
  process.stdout.write(`${JSON.stringify(image)}\n`)
} catch (error) {
  report(error instanceof Error ? error.message : String(error))
  process.exitCode = 1
}
