import type { SourceFile } from './source.ts'

/** An npm workspace of this project. */
export interface Workspace {
  readonly folder: string
  /** The package name to import it by, or undefined if it must not be imported. */
  readonly packageName: string | undefined
  /** Folders of the workspaces that it may import. */
  readonly mayImport: readonly string[]
}

/** Packages without I/O, which also run in the browser. Each may import only those before it. */
export const PURE_PACKAGES = ['protocol', 'contexts', 'clusters']

const EVERYTHING = [
  ...PURE_PACKAGES,
  'runtime',
  'mesh',
  'vm-agent',
  'clouds',
  'cloud-agent',
  'coordinator',
  'coordinator/web',
  'gateway',
  'local-vm',
  'jobs',
  'cli',
  'image-hooks',
  'packaging',
  'demo',
]

/**
 * The allowed imports between workspaces. The web UI is a separate workspace inside the coordinator. It runs in the
 * browser, so it may import only the pure packages.
 */
export const WORKSPACES: readonly Workspace[] = [
  { folder: 'protocol', packageName: '@muster/protocol', mayImport: [] },
  { folder: 'contexts', packageName: '@muster/contexts', mayImport: ['protocol'] },
  { folder: 'clusters', packageName: '@muster/clusters', mayImport: ['protocol', 'contexts'] },
  { folder: 'runtime', packageName: '@muster/runtime', mayImport: ['protocol'] },
  { folder: 'mesh', packageName: '@muster/mesh', mayImport: [...PURE_PACKAGES, 'runtime'] },
  {
    folder: 'vm-agent',
    packageName: '@muster/vm-agent',
    mayImport: [...PURE_PACKAGES, 'runtime', 'mesh', 'image-hooks'],
  },
  { folder: 'clouds', packageName: '@muster/clouds', mayImport: [...PURE_PACKAGES, 'runtime'] },
  {
    folder: 'cloud-agent',
    packageName: '@muster/cloud-agent',
    mayImport: [...PURE_PACKAGES, 'runtime', 'mesh', 'clouds'],
  },
  { folder: 'coordinator/web', packageName: '@muster/web', mayImport: PURE_PACKAGES },
  { folder: 'coordinator', packageName: '@muster/coordinator', mayImport: [...PURE_PACKAGES, 'runtime', 'mesh'] },
  { folder: 'gateway', packageName: '@muster/gateway', mayImport: [...PURE_PACKAGES, 'runtime', 'clouds'] },
  { folder: 'local-vm', packageName: '@muster/local-vm', mayImport: [...PURE_PACKAGES, 'runtime', 'clouds'] },
  { folder: 'jobs', packageName: '@muster/jobs', mayImport: [...PURE_PACKAGES, 'runtime', 'clouds'] },
  {
    folder: 'cli',
    packageName: '@muster/cli',
    mayImport: [...PURE_PACKAGES, 'runtime', 'clouds', 'gateway', 'local-vm', 'jobs'],
  },
  { folder: 'image-hooks', packageName: '@muster/image-hooks', mayImport: [...PURE_PACKAGES, 'runtime'] },
  // Builds the executables by passing the other packages' sources to a bundler.
  { folder: 'packaging', packageName: '@muster/packaging', mayImport: [...PURE_PACKAGES, 'runtime'] },
  // Runs the programs together as processes. Only tests import it, by path.
  { folder: 'demo', packageName: undefined, mayImport: [...PURE_PACKAGES, 'runtime'] },
  { folder: 'tests', packageName: undefined, mayImport: EVERYTHING },
]

/** The workspace that holds a file; undefined for files at the root and in `bin`. */
export function workspaceOf(path: string): Workspace | undefined {
  return WORKSPACES.find(({ folder }) => path.startsWith(`${folder}/`))
}

/** The workspace that an import names, if it names one of ours. */
export function workspaceNamed(specifier: string): Workspace | undefined {
  return WORKSPACES.find(
    ({ packageName }) =>
      packageName !== undefined && (specifier === packageName || specifier.startsWith(`${packageName}/`)),
  )
}

/** Returns the package name of an import, `@scope/name` or `name`, without any subpath. */
export function packageOf(specifier: string): string {
  const parts = specifier.split('/')
  return specifier.startsWith('@') ? parts.slice(0, 2).join('/') : (parts[0] ?? specifier)
}

/** Whether the file is a test or is in a test folder. */
export function isTest(file: Pick<SourceFile, 'path'>): boolean {
  return file.path.startsWith('tests/') || /(^|\/)test\//.test(file.path) || /\.test\.tsx?$/.test(file.path)
}
