import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Plugin } from 'esbuild'

/**
 * Bundler plugins that drop dependency code which split programs never run, reducing size and module loads. If dropped
 * code turns out to be needed, it throws or the build fails.
 */
export const leanPackages: readonly Plugin[] = [
  narrowImports(),
  withoutUnusedTypes(),
  withoutUnusedModules(),
  withoutWebAssembly(),
]

/** typebox's `Type` and `Value` objects cannot be tree-shaken. Namespace imports let the bundler drop two thirds. */
function narrowImports(): Plugin {
  return {
    name: 'narrow imports',
    setup({ onLoad }) {
      onLoad(
        {
          filter:
            /\/(protocol|contexts|clusters|mesh|vm-agent|clouds|cloud-agent|coordinator|gateway|local-vm|jobs|cli)\/src\/.*\.ts$/,
        },
        ({ path }) => {
          const text = readFileSync(path, 'utf8')
          const contents = text
            .replace(/^import \{[^}]*\bType\b[^}]*\} from 'typebox'$/m, "import * as Type from 'typebox/type'")
            .replace(/^import \{ Value \} from 'typebox\/value'$/m, "import * as Value from 'typebox/value'")
          return contents === text ? undefined : { contents, loader: 'ts' }
        },
      )
    },
  }
}

/**
 * Marks typebox modules as free of side effects, which its package does not declare, so that unused ones are dropped.
 */
function withoutUnusedTypes(): Plugin {
  return {
    name: 'without unused types',
    setup({ onResolve, resolve }) {
      onResolve({ filter: /^typebox/ }, async ({ path, importer, kind, resolveDir, pluginData }) => {
        if (pluginData === 'typebox') return undefined
        const found = await resolve(path, { importer, kind, resolveDir, pluginData: 'typebox' })
        return { ...found, sideEffects: false }
      })
      // Resolve its thousands of relative imports directly. The bundler would re-read the folders for each one.
      onResolve({ filter: /^\..*\.mjs$/ }, ({ path, importer, resolveDir }) =>
        importer.includes('/node_modules/typebox/') ? { path: join(resolveDir, path), sideEffects: false } : undefined,
      )
    },
  }
}

/** A module that dependencies import but never use in these programs. */
interface Unused {
  readonly module: RegExp
  /** Matches the importing packages. */
  readonly by: RegExp
  /** Replacement source. */
  readonly contents: string
}

const refusal = (what: string) => `module.exports = () => { throw new Error('this build has no ${what}') }`

const UNUSED: readonly Unused[] = [
  // pino's worker-thread transports are not used.
  { module: /^\.\/(lib\/)?transport$/, by: /\/pino\//, contents: refusal('log transports') },
  { module: /^worker_threads$/, by: /\/(pino|sonic-boom)\//, contents: 'exports.isMainThread = true' },
  {
    module: /^assert$/,
    by: /\/(pino|sonic-boom)\//,
    contents: 'module.exports = (value, message) => { if (!value) throw new Error(message) }',
  },
  // Static files are served from an explicit list.
  { module: /^glob$/, by: /\/@fastify\/static\//, contents: refusal('glob support') },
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

/** Stubs the WebAssembly noise ciphers, which `mesh/src/transport/libp2p/patches/noise-ciphers.ts` replaces. */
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
