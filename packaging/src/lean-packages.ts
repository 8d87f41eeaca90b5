import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Plugin } from 'esbuild'

/**
 * Leaves out of packages what programs in parts never run: less text, and fewer modules of Node that are loaded for nothing.
 * A part that is needed after all is noticed: it throws, or the bundler misses it.
 */
export const leanPackages: readonly Plugin[] = [
  narrowImports(),
  withoutUnusedTypes(),
  withoutUnusedModules(),
  withoutWebAssembly(),
]

/**
 * `typebox` and its `Value` are objects that hold everything; imported as namespaces, the bundler sees what is used of
 * them and drops two thirds.
 */
function narrowImports(): Plugin {
  return {
    name: 'narrow imports',
    setup({ onLoad }) {
      onLoad({ filter: /\/(contexts|mesh|vm-agent|cloud-agent|coordinator)\/src\/.*\.ts$/ }, ({ path }) => {
        const text = readFileSync(path, 'utf8')
        const contents = text
          .replace(/^import \{[^}]*\bType\b[^}]*\} from 'typebox'$/m, "import * as Type from 'typebox/type'")
          .replace(/^import \{ Value \} from 'typebox\/value'$/m, "import * as Value from 'typebox/value'")
        return contents === text ? undefined : { contents, loader: 'ts' }
      })
    },
  }
}

/** Modules of `typebox` only define things, which its package does not state: those that nothing uses are left out. */
function withoutUnusedTypes(): Plugin {
  return {
    name: 'without unused types',
    setup({ onResolve, resolve }) {
      onResolve({ filter: /^typebox/ }, async ({ path, importer, kind, resolveDir, pluginData }) => {
        if (pluginData === 'typebox') return undefined
        const found = await resolve(path, { importer, kind, resolveDir, pluginData: 'typebox' })
        return { ...found, sideEffects: false }
      })
      // Its modules name each other in full, thousands of times. The bundler would read all folders anew for each question.
      onResolve({ filter: /^\..*\.mjs$/ }, ({ path, importer, resolveDir }) =>
        importer.includes('/node_modules/typebox/') ? { path: join(resolveDir, path), sideEffects: false } : undefined,
      )
    },
  }
}

/** A module that packages load and never use here. */
interface Unused {
  readonly module: RegExp
  /** The packages that load it. */
  readonly by: RegExp
  /** What they get instead. */
  readonly contents: string
}

const refusal = (what: string) => `module.exports = () => { throw new Error('this build has no ${what}') }`

const UNUSED: readonly Unused[] = [
  // pino can write its log from another thread, which nothing here asks for.
  { module: /^\.\/(lib\/)?transport$/, by: /\/pino\//, contents: refusal('threads for its log') },
  { module: /^worker_threads$/, by: /\/(pino|sonic-boom)\//, contents: 'exports.isMainThread = true' },
  {
    module: /^assert$/,
    by: /\/(pino|sonic-boom)\//,
    contents: 'module.exports = (value, message) => { if (!value) throw new Error(message) }',
  },
  // The pages are served from a list of their own.
  { module: /^glob$/, by: /\/@fastify\/static\//, contents: refusal('patterns of files') },
]

function withoutUnusedModules(): Plugin {
  return {
    name: 'without unused modules',
    setup({ onResolve, onLoad }) {
      for (const [index, { module, by }] of UNUSED.entries()) {
        onResolve({ filter: module }, ({ importer }) =>
          by.test(importer) ? { path: String(index), namespace: 'unused' } : undefined,
        )
      }
      onLoad({ filter: /./, namespace: 'unused' }, ({ path }) => {
        return { contents: UNUSED[Number(path)]?.contents ?? '', loader: 'js' }
      })
    },
  }
}

/** The ciphers of noise as WebAssembly, which `mesh/src/transport/libp2p/patches/noise-ciphers.ts` does without. */
function withoutWebAssembly(): Plugin {
  const refuse = "() => { throw new Error('this build has no WebAssembly') }"
  const contents = `export const newInstance = () => undefined
export const ChaCha20Poly1305 = class { seal = ${refuse}; open = ${refuse} }
export const digest = ${refuse}`
  return {
    name: 'without WebAssembly',
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /^@chainsafe\/as-(chacha20poly1305|sha256)$/ }, ({ path }) => ({
        path,
        namespace: 'no-wasm',
      }))
      onLoad({ filter: /./, namespace: 'no-wasm' }, () => ({ contents, loader: 'js' }))
    },
  }
}
