import { isBuiltin } from 'node:module'
import { posix } from 'node:path'
import { type Finding, lineAt, type SourceFile, visit } from './source.ts'
import { isTest, PURE_PACKAGES, packageOf, workspaceNamed, workspaceOf } from './workspaces.ts'

/** Returns a file's violations of one rule. */
export type Rule = (file: SourceFile) => readonly Finding[]

/**
 * Packages import each other only in the directions that `WORKSPACES` allows, and by package name, never by path.
 * The vitest configuration at the root may import from `tests`.
 */
export const importsFollowTheDesign: Rule = (file) => {
  const own = workspaceOf(file.path)
  return file.imports.flatMap(({ specifier, line }) => {
    const refuse = (message: string) => [{ path: file.path, line, message }]
    if (specifier.startsWith('.')) {
      const target = posix.normalize(posix.join(posix.dirname(file.path), specifier))
      const owner = workspaceOf(target)
      const isReachable = owner?.packageName === undefined && own?.mayImport.includes(owner?.folder ?? '') === true
      const isTestRun = file.path === 'vitest.config.ts' && owner?.folder === 'tests'
      return owner === own || isReachable || isTestRun
        ? []
        : refuse(`${specifier} leaves ${own?.folder ?? 'the root'}; import by package name`)
    }
    const target = workspaceNamed(specifier)
    if (target === undefined || target === own) return []
    if (own?.mayImport.includes(target.folder)) return []
    return refuse(`${own?.folder ?? 'the root'} may not import ${target.folder}`)
  })
}

const NODE_GLOBALS = new Set(['process', 'Buffer', '__dirname', '__filename', 'require', 'setImmediate'])

/** The pure packages also run in the browser, so they use no Node module and no Node global. */
export const purePackagesAvoidNode: Rule = (file) => {
  if (!PURE_PACKAGES.some((name) => file.path.startsWith(`${name}/src/`))) return []
  const findings: Finding[] = file.imports
    .filter(({ specifier }) => isBuiltin(specifier) || specifier === 'bun')
    .map(({ specifier, line }) => ({ path: file.path, line, message: `${specifier} exists in Node only` }))
  visit(file, {
    MemberExpression(node) {
      if (node.object.type !== 'Identifier' || !NODE_GLOBALS.has(node.object.name)) return
      findings.push({
        path: file.path,
        line: lineAt(file, node.start),
        message: `${node.object.name} exists in Node only`,
      })
    },
  })
  return findings
}

const LIBP2P = /^(libp2p|@libp2p\/|@chainsafe\/(libp2p-|is-ip|netmask)|@multiformats\/|multiformats$|it-)/

/** libp2p and its companions are imported in `mesh` only. */
export const libp2pStaysInMesh: Rule = (file) =>
  file.path.startsWith('mesh/')
    ? []
    : file.imports
        .filter(({ specifier }) => LIBP2P.test(specifier))
        .map(({ specifier, line }) => ({ path: file.path, line, message: `${packageOf(specifier)} belongs in mesh` }))

/** Other packages use only the files that the `package.json` of `mesh` exports. Only tests may import its internals. */
export const meshIsUsedByItsPublicFace: Rule = (file) =>
  isTest(file) || file.path.startsWith('mesh/')
    ? []
    : file.imports
        .filter(({ specifier }) => /^@muster\/mesh\/(internal|simulator)\//.test(specifier))
        .map(({ specifier, line }) => ({ path: file.path, line, message: `${specifier} is for tests` }))

/** No `export *`: a reader must see where a name comes from. */
export const nothingIsReExportedWhole: Rule = (file) => {
  const findings: Finding[] = []
  visit(file, {
    ExportAllDeclaration(node) {
      findings.push({ path: file.path, line: lineAt(file, node.start), message: `export * from ${node.source.value}` })
    },
  })
  return findings
}

const TEST_ONLY = new Set(['vitest', 'fast-check', 'playwright-core', 'esbuild'])

/** Production code imports no test tools. */
export const sourceImportsNoTestTool: Rule = (file) =>
  isTest(file) || file.path === 'vitest.config.ts'
    ? []
    : file.imports
        .filter(({ specifier }) => TEST_ONLY.has(packageOf(specifier)))
        // `packaging` bundles the executables with esbuild.
        .filter(({ specifier }) => !(file.path.startsWith('packaging/') && packageOf(specifier) === 'esbuild'))
        .map(({ specifier, line }) => ({ path: file.path, line, message: `${specifier} is for tests` }))

const STARTS_PROGRAMS = /^(node:child_process|playwright-core)$|\/(program|capabilities)\.ts$/

/** A test that starts other programs, or needs root, belongs to a slower tier. Indirect imports are not checked. */
export const unitTestsStartNoPrograms: Rule = (file) =>
  /(?<!\.(integration|store|postgres|system))\.test\.tsx?$/.test(file.path)
    ? file.imports
        .filter(({ specifier }) => STARTS_PROGRAMS.test(specifier) && !specifier.includes('/src/'))
        .map(({ specifier, line }) => ({
          path: file.path,
          line,
          message: `a test that imports ${specifier} must be named *.integration.test.ts`,
        }))
    : []

/** Build scripts and the demo are not shipped. */
const SCRIPTS = /^(bin|demo|packaging)\//

/** Shipped code starts programs through `run-program.ts`, except in the listed files. */
export function programsUseTheRunner(exceptions: readonly string[]): Rule {
  return (file) =>
    isTest(file) || SCRIPTS.test(file.path) || exceptions.includes(file.path)
      ? []
      : file.imports
          .filter(({ specifier }) => /^(node:)?child_process$/.test(specifier))
          .map(({ line }) => ({ path: file.path, line, message: 'use runProgram or readProgram of run-program.ts' }))
}

const SIMULATOR = 'mesh/simulator/'

/** The network simulator is for tests only. */
export const sourceImportsNoSimulator: Rule = (file) =>
  isTest(file) || file.path.startsWith(SIMULATOR)
    ? []
    : file.imports
        .filter(({ specifier }) =>
          specifier.startsWith('.')
            ? posix.join(posix.dirname(file.path), specifier).startsWith(SIMULATOR)
            : specifier.startsWith(`@muster/${SIMULATOR}`),
        )
        .map(({ specifier, line }) => ({ path: file.path, line, message: `${specifier} is for tests` }))
