import { mkdirSync, renameSync } from 'node:fs'
import { join, relative } from 'node:path'
import { buildSync } from 'esbuild'

const ROOT = join(import.meta.dirname, '../..')
const FOLDER = join(ROOT, '.cache/bundles')
/** Some packages are CommonJS and `require` Node built-ins. */
const REQUIRE = "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);"

/**
 * Bundles a program that tests start dozens of times into one file, which starts in a quarter of the CPU time.
 *
 * @returns path of the file
 */
export function bundleEntry(entry: string): string {
  const outfile = join(FOLDER, relative(ROOT, entry).replaceAll('/', '-').replace(/\.ts$/, '.mjs'))
  const fresh = `${outfile}.${process.pid}`
  mkdirSync(FOLDER, { recursive: true })
  buildSync({
    ...{ entryPoints: [entry], outfile: fresh, bundle: true, format: 'esm', logLevel: 'error' },
    ...{ platform: 'node', target: 'node26', banner: { js: REQUIRE } },
    // It requires optional packages that are not installed.
    external: ['@cyclonedx/cyclonedx-library'],
  })
  // Another run may be starting it.
  renameSync(fresh, outfile)
  return outfile
}
