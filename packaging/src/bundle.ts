import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { BuildOptions, Plugin } from 'esbuild'
import { leanPackages } from './lean-packages.ts'
import type { ShippedProgram } from './shipped-program.ts'
import { bundleInParts, type SplitBundle, splitIntoScripts } from './split-bundle.ts'

/** Input and output of a bundle. */
export interface BundleInput {
  /** Root of the checkout. */
  readonly root: string
  readonly program: ShippedProgram
  readonly outfile: string
  /** Short commit hash in the output of `--version`; undefined outside a checkout. */
  readonly commit: string | undefined
  /** Overrides the output of `--version`, which is otherwise the manifest version plus the commit. */
  readonly version?: string | undefined
}

/** A bundled program. */
export interface Bundle extends SplitBundle {
  readonly version: string
}

const INSIDE = join(import.meta.dirname, 'inside/unpacked-assets.ts')

/**
 * Bundles a program into a main script and its chunks. Dynamic imports stay lazy, so an agent without a mesh
 * never evaluates libp2p.
 */
export async function bundleProgram(input: BundleInput): Promise<Bundle> {
  const version = input.version ?? versionOf(input)
  const bundle = await bundleInParts(optionsOf(input, version), input)
  return { ...bundle, version }
}

/**
 * Bundles a program for an installed Node, with `main.js` as the entry. The modules are CommonJS, because Node's loader
 * for ES modules takes a third of a command's time.
 *
 * @returns its version
 */
export async function bundleModules(input: Omit<BundleInput, 'outfile'>, outdir: string): Promise<string> {
  const version = input.version ?? versionOf(input)
  const { scripts } = await splitIntoScripts({
    ...optionsOf(input, version),
    entryPoints: { main: input.program.entry },
    outdir,
    define: { 'import.meta.dirname': '__dirname' },
  })
  mkdirSync(outdir, { recursive: true })
  for (const [name, script] of scripts) writeFileSync(join(outdir, name), script)
  return version
}

function optionsOf({ root, program }: Omit<BundleInput, 'outfile'>, version: string): BuildOptions {
  return {
    absWorkingDir: root,
    bundle: true,
    platform: 'node',
    target: 'node26',
    minify: true,
    // Class names appear in errors, and libp2p compares them.
    keepNames: true,
    logLevel: 'error',
    legalComments: 'none',
    // Optional native PostgreSQL driver. The JavaScript one is used instead.
    external: ['pg-native'],
    plugins: [embedVersion(root, program, version), ...(program.unpacksAssets ? [pagesOfApi] : []), ...leanPackages],
    ...(program.unpacksAssets && {
      inject: [INSIDE],
      define: { 'import.meta.url': 'bundleUrl', __dirname: 'bundleFolder' },
    }),
  }
}

/** Returns the manifest version with the commit as semver build metadata, which comparisons ignore. */
function versionOf({ root, program, commit }: Omit<BundleInput, 'outfile'>): string {
  const manifest: unknown = JSON.parse(readFileSync(join(root, program.manifest), 'utf8'))
  const version =
    typeof manifest === 'object' && manifest !== null && 'version' in manifest ? String(manifest.version) : '0'
  return commit === undefined ? version : `${version}+${commit}`
}

/** Replaces the program's package.json with just its version. */
function embedVersion(root: string, program: ShippedProgram, version: string): Plugin {
  const manifest = join(root, program.manifest)
  return {
    name: 'version',
    setup({ onLoad }) {
      onLoad({ filter: /package\.json$/ }, ({ path }) =>
        path === manifest ? { contents: JSON.stringify({ version }), loader: 'json' } : undefined,
      )
    },
  }
}

/** Adjusts `__dirname` for swagger-ui's index.js, which is one folder above the package's other modules. */
const pagesOfApi: Plugin = {
  name: 'pages of the API',
  setup({ onLoad }) {
    onLoad({ filter: /@fastify\/swagger-ui\/index\.js$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replaceAll('__dirname', "path.join(__dirname, '..')"),
      loader: 'js',
    }))
  },
}
