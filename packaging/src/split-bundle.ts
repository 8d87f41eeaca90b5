import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type BuildOptions, build, type Metafile, transform } from 'esbuild'
import { BuildError } from './build-error.ts'
import type { ShippedProgram } from './shipped-program.ts'

/** A lazily loaded chunk of a program. */
export interface BundledPart {
  /** Asset key, which is also the path relative to the bundle's folder. */
  readonly key: string
  readonly file: string
}

/** The chunks of a bundle, other than its main file. */
export interface SplitBundle {
  /** Input files, relative to the checkout root. */
  readonly inputs: readonly string[]
  readonly parts: readonly BundledPart[]
}

interface SplitScripts {
  readonly metafile: Metafile
  /** The code of each module, by the name under which the others require it. */
  readonly scripts: ReadonlyMap<string, string>
}

/** Subfolder for the chunks, and the prefix of their asset keys. */
const ASSETS = 'code'
const MAIN = join(import.meta.dirname, 'inside/run-parts.ts')
const CJS = { format: 'cjs', platform: 'node', target: 'node26', minify: true, legalComments: 'none' } as const

/**
 * Bundles a program into a main file with everything a normal start needs, plus chunks for dynamic imports. A single
 * file would waste memory, because V8 loads all of a file's source and functions at startup. The bundler can only split
 * ES modules, while a single executable only runs scripts, so each chunk is converted to a script and {@link MAIN}
 * links them.
 */
export async function bundleInParts(
  options: BuildOptions,
  { program, outfile }: { readonly program: ShippedProgram; readonly outfile: string },
): Promise<SplitBundle> {
  const { metafile, scripts } = await splitIntoScripts({
    ...options,
    entryPoints: [program.entry],
    outdir: dirname(outfile),
  })
  const paths = Object.keys(metafile.outputs)
  const main = new Set([program.entry, ...program.startsWith].flatMap((entry) => neededFor(metafile, entry)))
  const names = paths.map((path) => `./${basename(path)}`)
  const inMain = names.filter((_, position) => main.has(paths[position] ?? ''))
  const entry = `./${basename(outputOf(metafile, program.entry))}`
  writeFileSync(outfile, await mainFile(scripts, inMain, entry))
  return {
    inputs: Object.keys(metafile.inputs).sort(),
    parts: names.filter((name) => !inMain.includes(name)).map((name) => writePart(dirname(outfile), name, scripts)),
  }
}

/** Bundles a program into CommonJS modules that require each other, with one for each dynamic import. */
export async function splitIntoScripts(options: BuildOptions): Promise<SplitScripts> {
  const { metafile, outputFiles } = await build({
    ...options,
    format: 'esm',
    splitting: true,
    write: false,
    metafile: true,
  })
  const scripts = new Map<string, string>()
  for (const { path, text } of outputFiles) {
    const isShared = basename(path).startsWith('chunk-')
    scripts.set(`./${basename(path)}`, await scriptOf(isShared ? withInlinableExports(text) : text))
  }
  return { metafile, scripts }
}

/** Returns an entry's output and, transitively, its static imports. */
function neededFor(metafile: Metafile, entry: string): readonly string[] {
  const needed = new Set<string>()
  const add = (path: string) => {
    if (needed.has(path)) return
    needed.add(path)
    for (const { kind, path: next, external } of metafile.outputs[path]?.imports ?? []) {
      if (kind === 'import-statement' && external !== true) add(next)
    }
  }
  add(outputOf(metafile, entry))
  return [...needed]
}

function outputOf(metafile: Metafile, entry: string): string {
  const found = Object.entries(metafile.outputs).find(([, { entryPoint }]) => entryPoint === entry)
  if (found !== undefined) return found[0]
  throw new BuildError(`${entry} is never imported dynamically`, 'Fix startsWith in packaging/src/shipped-program.ts.')
}

/**
 * Turns a shared chunk's exports into getters on a prototype, which V8 inlines. The bundler's own getters make each call
 * between chunks so slow that scrypt takes ten times as long. Nothing enumerates the exports of a shared chunk.
 */
function withInlinableExports(text: string): string {
  return text.replace(/\bexport\{([\w$, ]+)\};\s*$/, (_, list: string) => {
    const getters = list.split(',').map((item) => {
      const [local, exported = local] = item.split(' as ')
      return `get ${exported}(){return ${local}}`
    })
    return `module.exports=Object.create({${getters.join(',')}});`
  })
}

/** Converts a chunk to CommonJS. */
async function scriptOf(text: string): Promise<string> {
  // Load Node's built-in modules with `require` too. `import()` would start the ESM loader and evaluate every export.
  const { code } = await transform(text, { ...CJS, supported: { 'dynamic-import': false } })
  return `"use strict";${code}`
}

function asFunction(script = ''): string {
  return `(function(exports,require,module){${script}})`
}

async function mainFile(
  scripts: ReadonlyMap<string, string>,
  names: readonly string[],
  entry: string,
): Promise<string> {
  const parts = names.map((name) => `${JSON.stringify(name)}:${asFunction(scripts.get(name))}`)
  const { code } = await transform(readFileSync(MAIN, 'utf8'), { ...CJS, loader: 'ts', minifyIdentifiers: false })
  const constants = `const ENTRY=${JSON.stringify(entry)},ASSETS=${JSON.stringify(ASSETS)},PARTS={${parts.join(',\n')}};`
  return `"use strict";${constants}\n${code}`
}

function writePart(folder: string, name: string, scripts: ReadonlyMap<string, string>): BundledPart {
  const key = `${ASSETS}/${name.slice(2)}`
  const file = join(folder, key)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, asFunction(scripts.get(name)))
  return { key, file }
}
