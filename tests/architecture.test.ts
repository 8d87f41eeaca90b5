import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, test } from 'vitest'
import { LIBP2P_PACKAGES, VM_AGENT_PACKAGES } from './architecture/agent-packages.ts'
import {
  environmentIsReadInEntryFiles,
  jobsPassTheGate,
  outsideDocumentsIn,
  requestsUseTheTransport,
  skipsFollowFromTags,
  timeAndChanceArePassedIn,
  vagueFoldersIn,
} from './architecture/code-rules.ts'
import { type Manifest, misdeclaredPackages } from './architecture/declared-packages.ts'
import { ACYCLIC_PACKAGES, filesInCycles, folderCycles } from './architecture/folder-cycles.ts'
import {
  importsFollowTheDesign,
  libp2pStaysInMesh,
  meshIsUsedByItsPublicFace,
  nothingIsReExportedWhole,
  programsUseTheRunner,
  purePackagesAvoidNode,
  type Rule,
  sourceImportsNoSimulator,
  sourceImportsNoTestTool,
  unitTestsStartNoPrograms,
} from './architecture/import-rules.ts'
import { KNOWN_CYCLES } from './architecture/known-cycles.ts'
import { entriesWithHosts, type Lockfile, runtimeDependencies } from './architecture/lockfile.ts'
import { noRetiredWords } from './architecture/retired-words.ts'
import { type Finding, listFiles, parseSource, readSources } from './architecture/source.ts'
import { WORKSPACES, workspaceOf } from './architecture/workspaces.ts'

const root = dirname(dirname(fileURLToPath(import.meta.url)))
let sources = readSources(root)
// Free the syntax trees. The worker continues with other files, and every garbage collection would traverse them.
afterAll(() => {
  sources = []
})
const lockfile = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as Lockfile

/** A rule, with sample files that violate it. Each must be detected, which proves that the rule works. */
interface GuardedRule {
  readonly name: string
  readonly rule: Rule
  readonly broken: readonly (readonly [path: string, text: string])[]
  readonly kept: readonly (readonly [path: string, text: string])[]
}

/** The shipped files that may import `node:child_process`, by reason. */
const SPAWNING_FILES = Object.values({
  'the runner itself': ['runtime/src/process/run-program.ts'],
  'needs the terminal, for a session, a passphrase or a "Match exec" that prompts': [
    'cli/src/commands/vm/ssh.ts',
    'cli/src/ssh/root-shell.ts',
    'cli/src/ssh/ssh-host.ts',
    'jobs/src/cluster/local-connection.ts',
    'jobs/src/cluster/ssh-connection.ts',
    'jobs/src/cluster/transport.ts',
    'runtime/src/workstation/ssh-config.ts',
  ],
  'outlives this process': [
    'clouds/src/hypervisors/qemu/qemu.ts',
    'local-vm/src/computer/autostart.ts',
    'runtime/src/process/simulated-machine.ts',
    'runtime/src/workstation/platform.ts',
  ],
  'streams, or lives until its standard input closes': [
    'gateway/src/access/gateway-ssh.ts',
    'local-vm/src/computer/listener.ts',
    'local-vm/src/vm/forwarder.ts',
    'runtime/src/workstation/shared-login.ts',
    'vm-agent/src/apply/programs/isolated-root.ts',
  ],
  'is passed open files': ['vm-agent/src/apply/filesystem/extended-attributes.ts'],
  'is called by synchronous code: the planning of a job, or a signal handler': [
    'jobs/src/laptop/git.ts',
    'jobs/src/laptop/libraries.ts',
    'jobs/src/software/installed/imports.ts',
    'jobs/src/software/installed/r-library.ts',
    'jobs/src/submit/job-streams.ts',
  ],
  'is a long download that must be stoppable on Windows, which has no process groups': [
    'runtime/src/workstation/node-package.ts',
  ],
}).flat()

const RULES: readonly GuardedRule[] = [
  {
    name: 'packages import each other only in the allowed directions',
    rule: importsFollowTheDesign,
    broken: [
      ['vm-agent/src/a.ts', "import { x } from '@muster/coordinator/app.ts'"],
      ['cli/src/a.ts', "import type { Mesh } from '@muster/mesh/mesh.ts'"],
      ['coordinator/src/a.ts', "import type { X } from '@muster/vm-agent/report.ts'"],
      ['runtime/src/a.ts', "export { x } from '@muster/contexts/plan/plan.ts'"],
      ['protocol/src/a.ts', "import type { X } from '@muster/contexts/plan/plan.ts'"],
      ['contexts/src/a.ts', "import type { X } from '@muster/clusters/definition/slots.ts'"],
      ['contexts/src/a.ts', "const x = await import('@muster/runtime/time/clock.ts')"],
      ['cli/src/a.ts', "type X = import('@muster/coordinator/app.ts').X"],
      ['cli/src/a.ts', "import { x } from '../../vm-agent/src/report.ts'"],
      ['coordinator/web/src/a.tsx', "import { x } from '@muster/runtime/time/clock.ts'"],
      ['coordinator/web/src/a.tsx', "import { x } from '../../src/app.ts'"],
      ['bin/a.mjs', "import { x } from '@muster/runtime/time/clock.ts'"],
      ['demo/a.ts', "import { x } from '@muster/coordinator/app.ts'"],
      ['cli/src/a.ts', "import { x } from '../../demo/options.ts'"],
      ['vitest.config.ts', "import { x } from './demo/options.ts'"],
    ],
    kept: [
      ['vm-agent/src/a.ts', "import { x } from '@muster/runtime/time/clock.ts'"],
      ['tests/a.ts', "import { x } from '@muster/coordinator/app.ts'"],
      ['tests/a/b.ts', "import { x } from '../../demo/options.ts'"],
      ['vitest.config.ts', "import { x } from './tests/a.ts'"],
      ['contexts/src/a/b.ts', "import { x } from '../fault.ts'"],
    ],
  },
  {
    name: 'protocol, contexts and clusters are pure and run in a browser',
    rule: purePackagesAvoidNode,
    broken: [
      ['contexts/src/a.ts', "import { readFileSync } from 'node:fs'"],
      ['contexts/src/a.ts', "import { join } from 'path'"],
      ['contexts/src/a.ts', "const x = Buffer.from('x')"],
      ['contexts/src/a.ts', 'const x = process.argv'],
      ['protocol/src/a.ts', "import { readFileSync } from 'node:fs'"],
      ['clusters/src/a.ts', 'const x = process.argv'],
    ],
    kept: [
      ['contexts/test/a.ts', "import { readFileSync } from 'node:fs'"],
      ['contexts/src/a.ts', '// Buffer.from is not here\nconst x = new Uint8Array(1)'],
    ],
  },
  {
    name: 'libp2p is imported in mesh only',
    rule: libp2pStaysInMesh,
    broken: [
      ['vm-agent/src/a.ts', "import { createLibp2p } from 'libp2p'"],
      ['coordinator/src/a.ts', "import { tcp } from '@libp2p/tcp'"],
      ['cli/src/a.ts', "import { multiaddr } from '@multiformats/multiaddr'"],
    ],
    kept: [['mesh/src/a.ts', "import { tcp } from '@libp2p/tcp'"]],
  },
  {
    name: 'other packages use only the public API of mesh',
    rule: meshIsUsedByItsPublicFace,
    broken: [
      ['vm-agent/src/a.ts', "import { createMember } from '@muster/mesh/internal/membership/member.ts'"],
      ['coordinator/src/a.ts', "import { createLinks } from '@muster/mesh/simulator/links.ts'"],
    ],
    kept: [
      ['vm-agent/src/a.ts', "import type { Mesh } from '@muster/mesh/mesh.ts'"],
      ['vm-agent/test/a.ts', "import { createMember } from '@muster/mesh/internal/membership/member.ts'"],
    ],
  },
  {
    name: 'there are no wildcard re-exports',
    rule: nothingIsReExportedWhole,
    broken: [
      ['contexts/src/a.ts', "export * from './b.ts'"],
      ['contexts/src/a.ts', "export * as b from './b.ts'"],
    ],
    kept: [['contexts/src/a.ts', "export { b } from './b.ts'"]],
  },
  {
    name: 'production code imports no test tools',
    rule: sourceImportsNoTestTool,
    broken: [['vm-agent/src/a.ts', "import { expect } from 'vitest'"]],
    kept: [['vm-agent/test/a.test.ts', "import { expect } from 'vitest'"]],
  },
  {
    name: 'production code does not import the network simulator',
    rule: sourceImportsNoSimulator,
    broken: [
      ['mesh/src/node/a.ts', "import { createSimulatedHosts } from '../../simulator/hosts.ts'"],
      ['vm-agent/src/a.ts', "import type { Links } from '@muster/mesh/simulator/links.ts'"],
    ],
    kept: [
      ['mesh/simulator/a.ts', "import { createLinks } from './links.ts'"],
      ['mesh/test/a.ts', "import { createLinks } from '../simulator/links.ts'"],
      ['tests/simulation/a.ts', "import { createLinks } from '@muster/mesh/simulator/links.ts'"],
      ['mesh/src/a.ts', "import type { PeerId } from './trust/membership.ts'"],
    ],
  },
  {
    name: 'the environment is read in entry files only',
    rule: environmentIsReadInEntryFiles,
    broken: [
      ['vm-agent/src/agent.ts', 'const x = process.env.HOME'],
      ['vm-agent/src/agent.ts', "const x = process['env']"],
      ['vm-agent/src/agent.ts', "import { env } from 'node:process'"],
      ['vm-agent/src/agent.ts', 'const { env } = process'],
    ],
    kept: [
      ['vm-agent/src/main.ts', 'const x = process.env'],
      ['vm-agent/test/a.test.ts', 'const x = process.env'],
      ['vm-agent/src/agent.ts', 'const x = process.argv'],
    ],
  },
  {
    name: 'what a job takes from the laptop passes the gate',
    rule: jobsPassTheGate,
    broken: [
      ['jobs/src/software/a.ts', "import { readFileSync } from 'node:fs'"],
      ['jobs/src/software/a.ts', "import * as fs from 'node:fs'"],
      ['jobs/src/software/a.ts', "const fs = await import('node:fs/promises')"],
      ['jobs/src/submit/a.ts', "import { readStart } from '@muster/runtime/workstation/inspect-file.ts'"],
      ['jobs/src/submit/a.ts', "import { listProjectFiles } from '../laptop/project-files.ts'"],
      ['jobs/src/submit/a.ts', 'const x = deps.environment.variables'],
      ['jobs/src/submit/a.ts', 'const { variables } = environment'],
    ],
    kept: [
      ['jobs/src/software/a.ts', "import { existsSync } from 'node:fs'"],
      ['jobs/src/laptop/gate.ts', "import { readFileSync } from 'node:fs'"],
    ],
  },
  {
    name: 'time and randomness are injected, and no test sleeps',
    rule: timeAndChanceArePassedIn,
    broken: [
      ['vm-agent/src/a.ts', 'const x = Date.now()'],
      ['vm-agent/src/a.ts', 'const x = new Date()'],
      ['vm-agent/src/a.ts', 'const x = performance.now()'],
      ['vm-agent/src/a.ts', 'const x = Math.random()'],
      ['coordinator/src/a.ts', 'setTimeout(() => {}, 1)'],
      ['coordinator/src/a.ts', 'globalThis.setInterval(() => {}, 1)'],
      ['coordinator/src/a.ts', "import { setTimeout as sleep } from 'node:timers/promises'"],
      ['vm-agent/test/a.test.ts', 'await new Promise((done) => setTimeout(done, 100))'],
      ['tests/faults/a.test.ts', 'const x = Math.random()'],
    ],
    kept: [
      ['runtime/src/time/clock.ts', 'const x = Date.now(); setTimeout(() => {}, 1)'],
      ['coordinator/web/src/a.tsx', 'setTimeout(() => {}, 1)'],
      ['vm-agent/src/a.ts', 'const x = new Date(0); const now = clock.now()'],
      ['tests/bench/a.ts', 'const x = performance.now()'],
    ],
  },
  {
    name: 'there is one HTTP transport',
    rule: requestsUseTheTransport,
    broken: [
      ['cli/src/a.ts', "import { request } from 'node:https'"],
      ['cli/src/a.ts', "import http from 'http'"],
      ['vm-agent/src/a.ts', "const { get } = await import('node:http')"],
      ['cli/src/a.ts', 'await fetch(url)'],
      ['cli/src/a.ts', 'createApiClient({ fetch })'],
      ['cli/src/a.ts', 'globalThis.fetch(url)'],
    ],
    kept: [
      ['cli/src/a.ts', "import { createServer, type Server } from 'node:http'"],
      ['cli/src/a.ts', 'function f({ fetch }: Deps) { fetch(url) }'],
    ],
  },
  {
    name: 'there is one way to run a program',
    rule: programsUseTheRunner(SPAWNING_FILES),
    broken: [
      ['cli/src/a.ts', "import { execFile } from 'node:child_process'"],
      ['vm-agent/src/a.ts', "const { spawn } = await import('child_process')"],
    ],
    kept: [
      ['packaging/src/a.ts', "import { spawnSync } from 'node:child_process'"],
      ['cli/test/a.integration.test.ts', "import { spawn } from 'node:child_process'"],
    ],
  },
  {
    name: 'names use standard terms',
    rule: noRetiredWords,
    broken: [
      ['cloud-agent/src/a.ts', 'const clusterWish = 1'],
      ['cloud-agent/src/a.ts', 'const MAX_WORDS = 1'],
      ['cloud-agent/src/a.ts', 'interface A { readonly trouble: string }'],
      ['cloud-agent/src/a.ts', 'type HandOver = string'],
      ['cloud-agent/src/a.ts', 'function f({ a }: Ledger, parcel: string) {}'],
      ['coordinator/web/src/a.tsx', 'const x = <A offer={1} />'],
      ['cloud-agent/src/keeper/a.ts', ''],
      ['cloud-agent/src/event-book.ts', ''],
    ],
    kept: [
      ['cloud-agent/src/a.ts', 'const [password, market, placeholder, lookup, keyring] = []'],
      ['cloud-agent/src/a.ts', 'const x = { highWaterMark: 1 }'],
    ],
  },
  {
    name: 'skips follow from tags',
    rule: skipsFollowFromTags,
    broken: [['cli/test/a.test.ts', "test.runIf(isRoot)('a', run)"]],
    kept: [['cli/test/a.test.ts', "test('a', { tags: ['root'] }, run)"]],
  },
  {
    name: 'unit tests start no programs',
    rule: unitTestsStartNoPrograms,
    broken: [
      ['cli/test/a.test.ts', "import { spawn } from 'node:child_process'"],
      ['tests/cli/a.test.ts', "import { startProgram } from '../program.ts'"],
    ],
    kept: [
      ['cli/test/a.integration.test.ts', "import { spawn } from 'node:child_process'"],
      ['tests/cli/a.system.test.ts', "import { startProgram } from '../program.ts'"],
    ],
  },
]

describe.each(RULES)('$name', ({ rule, broken, kept }) => {
  test('in every file of the project', () => {
    expect(sources.flatMap((file) => rule(file)).map(render)).toEqual([])
  })

  test.each(broken.map(excerpted))('detects a violation in %s: %s', (path, _excerpt, text) => {
    expect(rule(parseSource(path, text))).not.toEqual([])
  })

  test.each(kept.map(excerpted))('accepts allowed code in %s: %s', (path, _excerpt, text) => {
    expect(rule(parseSource(path, text))).toEqual([])
  })
})

describe('the source tree', () => {
  test('was read, and every file parses', () => {
    expect(sources.length).toBeGreaterThan(50)
    expect(sources.flatMap(({ path, syntaxErrors }) => syntaxErrors.map((error) => `${path}: ${error}`))).toEqual([])
  })

  test('needs every exception to the one way to run a program', () => {
    const spawning = sources.flatMap(programsUseTheRunner([])).map(({ path }) => path)
    expect(SPAWNING_FILES.filter((path) => !spawning.includes(path))).toEqual([])
  })

  test('has no vaguely named folders', () => {
    expect(sources.flatMap(({ path }) => vagueFoldersIn(path)).map(render)).toEqual([])
    for (const folder of ['utils', 'helpers', 'common', 'misc']) {
      expect(vagueFoldersIn(`vm-agent/src/${folder}/a.ts`), folder).toHaveLength(1)
    }
  })

  test('cites no design document that is outside the repository', () => {
    const texts = listFiles(root, '**/*.{ts,tsx,mjs,md,context,sh,yaml}').filter(
      (path) => !path.startsWith('tests/architecture'),
    )
    expect(
      texts.flatMap((path) => outsideDocumentsIn(path, readFileSync(join(root, path), 'utf8'))).map(render),
    ).toEqual([])
    expect(outsideDocumentsIn('a.ts', '// see DESIGN.md 4')).toHaveLength(1)
  })
})

describe('import cycles between files', () => {
  test('do not exist: a type that several files share has a file of its own', () => {
    expect(filesInCycles(sources)).toEqual([])
  })

  test('are found through other files and through type imports', () => {
    const sample = [
      parseSource('src/a.ts', "import './deep/b.ts'"),
      parseSource('src/deep/b.ts', "import '../c.ts'"),
      parseSource('src/c.ts', "import type { A } from './a.ts'"),
      parseSource('src/d.ts', "import './a.ts'"),
    ]
    expect(filesInCycles(sample)).toEqual(['src/a.ts', 'src/deep/b.ts', 'src/c.ts'])
  })
})

describe('import cycles between folders', () => {
  test.each(ACYCLIC_PACKAGES)('%s has none, at any depth', (name) => {
    const folders = new Set(sources.map(({ path }) => dirname(path)).filter((path) => path.startsWith(`${name}/src`)))
    const inCycles = [...folders.add(`${name}/src`)].flatMap((parent) =>
      folderCycles(sources, parent).folders.map((folder) => `${parent}/${folder}`),
    )
    expect(inCycles).toEqual([])
  })

  const others = WORKSPACES.map(({ folder }) => folder).filter((name) => !ACYCLIC_PACKAGES.includes(name))
  test.each(others)('%s has only the known ones', (name) => {
    expect(folderCycles(sources, `${name}/src`)).toEqual(KNOWN_CYCLES[name] ?? { folders: [], pairs: [] })
  })

  test('are found through other folders and through type imports', () => {
    const sample = [
      parseSource('src/a/x.ts', "import '../b/x.ts'"),
      parseSource('src/b/x.ts', "import '../c/deep/x.ts'"),
      parseSource('src/c/deep/x.ts', "import type { X } from '../../a/y.ts'; import '../../b/y.ts'"),
      parseSource('src/d/x.ts', "import '../a/x.ts'"),
    ]
    expect(folderCycles(sample, 'src')).toEqual({ folders: ['a', 'b', 'c'], pairs: ['b <-> c'] })
    expect(folderCycles(sample.slice(1), 'src').folders).toEqual(['b', 'c'])
  })
})

describe('declared packages', () => {
  const manifestOf = (folder: string) =>
    JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8')) as Manifest
  const testTools = Object.keys(manifestOf('.').devDependencies ?? {})

  test.each(WORKSPACES.map(({ folder }) => folder))('%s declares exactly what it imports', (folder) => {
    const files = sources.filter(({ path }) => workspaceOf(path)?.folder === folder)
    expect(misdeclaredPackages(manifestOf(folder), files, testTools)).toEqual([])
  })

  test('are reported if they are missing, unused, or shipped but declared only for development', () => {
    const manifest = { name: 'app', dependencies: { a: '1', idle: '1' }, devDependencies: { '@types/a': '1', b: '1' } }
    const files = [
      parseSource('app/src/x.ts', "import 'a/deep.js'; import 'b'; import 'node:fs'"),
      parseSource('app/test/x.ts', "import 'b'; import 'vitest'; import 'c'"),
    ]
    expect(misdeclaredPackages(manifest, files, ['vitest'])).toEqual([
      'app/src/x.ts imports b, which is not declared',
      'app/test/x.ts imports c, which is not declared',
      'app declares idle, which it does not import',
    ])
  })
})

describe('the lockfile', () => {
  test('names no registry', () => {
    expect(entriesWithHosts(lockfile)).toEqual([])
    expect(
      entriesWithHosts({ packages: { 'node_modules/a': { resolved: 'https://registry.example/a.tgz' } } }),
    ).toEqual(['node_modules/a'])
  })

  test('gives the agent in the virtual machine exactly these packages', () => {
    expect(runtimeDependencies(lockfile, 'vm-agent')).toEqual([...VM_AGENT_PACKAGES, ...LIBP2P_PACKAGES].sort())
  })

  test('is resolved like npm: nearest first, following links, without dev dependencies', () => {
    const sample: Lockfile = {
      packages: {
        app: { dependencies: { own: '1', a: '1' } },
        own: { dependencies: { b: '1' } },
        'node_modules/own': { resolved: 'own', link: true },
        'node_modules/a': { dependencies: { c: '2' } },
        'node_modules/a/node_modules/c': { dependencies: { d: '1' } },
        'node_modules/b': {},
        'node_modules/c': { dependencies: { never: '1' } },
        'node_modules/d': {},
        'node_modules/never': {},
      },
    }
    expect(runtimeDependencies(sample, 'app')).toEqual(['a', 'b', 'c', 'd'])
  })
})

function excerpted([path, text]: readonly [path: string, text: string]): [string, string, string] {
  return [path, text.split('\n', 1)[0] ?? '', text]
}

function render({ path, line, message }: Finding): string {
  return `${path}:${line}: ${message}`
}
