import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { ApplyReport } from '@muster/vm-agent/apply/apply-report.ts'
import { createSigningKey, publishRepository, type RepositoryKey } from '../image/apt-repository.ts'
import { runTool } from '../image/run-tool.ts'
import { until } from '../until.ts'
import type { StockMachine } from './stock-machine.ts'

/** A package that a test builds. It always has the file /usr/share/NAME/version. */
export interface TestPackage {
  readonly name: string
  /** @default 1.0 */
  readonly version?: string
  readonly depends?: readonly string[]
  readonly recommends?: readonly string[]
  readonly conflicts?: readonly string[]
  /** By absolute path. Those under /etc are configuration files. */
  readonly files?: Readonly<Record<string, string | Uint8Array>>
  /** Shell commands that run after it is unpacked. */
  readonly afterInstall?: string
  /** Shell commands that run before it is unpacked. */
  readonly beforeInstall?: string
  readonly beforeRemoval?: string
}

/** A repository on a machine's mirror. */
export interface TestRepository {
  readonly url: string
  readonly keyUrl: string
  readonly fingerprint: string
  readonly armoredKey: string
}

/** Shell commands for a package script that block, once /run/blocked exists, for as long as /root/block does. */
export const BLOCK = 'if [ -e /root/block ]; then touch /run/blocked; while [ -e /root/block ]; do sleep 0.1; done; fi'

/** Builds and signs packages, and serves them as the suite `stable` or as a dnf repository. */
export async function publishPackages(
  { mirror }: StockMachine,
  { name, format }: { readonly name: string; readonly format: 'deb' | 'rpm' },
  packages: readonly TestPackage[],
): Promise<TestRepository> {
  const root = join(mirror.folder, name)
  const work = mkdtempSync(join(tmpdir(), 'muster-packages-'))
  try {
    const key = await createSigningKey(work)
    mkdirSync(join(root, 'pool'), { recursive: true })
    for (const [index, one] of packages.entries())
      await (format === 'deb' ? buildDeb : buildRpm)(one, join(work, `${index}`), join(root, 'pool'))
    await (format === 'deb' ? publishRepository(root, 'stable', key) : publishRpms(root, key))
    const armoredKey = readFileSync(key.publicFile, 'utf8')
    writeFileSync(join(root, 'key.asc'), armoredKey)
    const url = `${mirror.url}/${name}`
    return { url, keyUrl: `${url}/key.asc`, fingerprint: readFileSync(join(work, 'fingerprint'), 'utf8'), armoredKey }
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** @returns the paths */
function layFiles({ name, version = '1.0', files }: TestPackage, folder: string): readonly string[] {
  const all = Object.entries({ [`/usr/share/${name}/version`]: version, ...files })
  for (const [path, content] of all) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content)
  }
  return all.map(([path]) => path)
}

async function buildDeb(one: TestPackage, folder: string, pool: string): Promise<void> {
  const { name, version = '1.0', depends = [], recommends = [], conflicts = [] } = one
  const configuration = layFiles(one, folder).filter((path) => path.startsWith('/etc/'))
  const control = [
    `Package: ${name}\nVersion: ${version}\nArchitecture: all\nMaintainer: Test <test@example.org>`,
    ...(depends.length > 0 ? [`Depends: ${depends.join(', ')}`] : []),
    ...(recommends.length > 0 ? [`Recommends: ${recommends.join(', ')}`] : []),
    ...(conflicts.length > 0 ? [`Conflicts: ${conflicts.join(', ')}`] : []),
    'Description: test package\n',
  ]
  mkdirSync(join(folder, 'DEBIAN'), { mode: 0o755 })
  writeFileSync(join(folder, 'DEBIAN/control'), control.join('\n'))
  writeFileSync(join(folder, 'DEBIAN/conffiles'), configuration.map((path) => `${path}\n`).join(''))
  const scripts = { preinst: one.beforeInstall, postinst: one.afterInstall, prerm: one.beforeRemoval }
  for (const [file, text] of Object.entries(scripts))
    if (text !== undefined) writeFileSync(join(folder, 'DEBIAN', file), `#!/bin/sh -e\n${text}\n`, { mode: 0o755 })
  await runTool('dpkg-deb', ['-Zgzip', '--build', folder, pool])
}

async function buildRpm(one: TestPackage, folder: string, pool: string): Promise<void> {
  const { name, version = '1.0', depends = [], recommends = [], conflicts = [] } = one
  const paths = layFiles(one, join(folder, 'files'))
  const scripts = { pre: one.beforeInstall, post: one.afterInstall, preun: one.beforeRemoval }
  const spec = [
    `Name: ${name}\nVersion: ${version}\nRelease: 1\nSummary: test\nLicense: MIT\nBuildArch: noarch\nAutoReqProv: no`,
    // The machine's shell comes from Debian, so rpm does not know it.
    ...(name === 'shell' ? ['Provides: /bin/sh'] : []),
    ...depends.map((other) => `Requires: ${other}`),
    ...recommends.map((other) => `Recommends: ${other}`),
    ...conflicts.map((other) => `Conflicts: ${other}`),
    `%description\ntest\n%install\ncp -r ${folder}/files/. %{buildroot}`,
    ...Object.entries(scripts).flatMap(([section, text]) => (text === undefined ? [] : `%${section}\n${text}`)),
    '%files',
    ...paths.map((path) => (path.startsWith('/etc/') ? `%config(noreplace) ${path}` : path)),
  ]
  writeFileSync(join(folder, 'spec'), `${spec.join('\n')}\n`)
  const macros = [`_topdir ${folder}`, `_rpmdir ${pool}`, `_dbpath ${folder}/db`, '__os_install_post %{nil}']
  await runTool('rpmbuild', [...macros.flatMap((macro) => ['--define', macro]), '-bb', join(folder, 'spec')])
}

async function publishRpms(root: string, key: RepositoryKey): Promise<void> {
  const script = `export GNUPGHOME="$(mktemp -d)"
    trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
    gpg --batch --import "$1"
    rpmsign --define '_gpg_name packages@example.org' --define "__gpg $(command -v gpg)" --addsign "$2"/pool/*/*.rpm
    createrepo_c "$2"`
  await runTool('sh', ['-ec', script, 'sh', key.secretFile, root])
}

/** Returns the `[repositories]` lines for a repository, with its key pinned. */
export function repositoryLines(name: string, { url, keyUrl, fingerprint }: TestRepository): string {
  return `${name}.url = ${url}\n${name}.suite = stable\n${name}.key = ${keyUrl}\n${name}.fingerprint = ${fingerprint}\n`
}

/** Applies a context and returns the report. */
export async function applyForReport(stock: StockMachine, context: string, ...flags: string[]): Promise<ApplyReport> {
  const { stdout, stderr } = await stock.apply(context, '--json', ...flags)
  if (!stdout.startsWith('{')) throw new Error(`the apply printed no report:\n${stdout}${stderr}`)
  return JSON.parse(stdout) as ApplyReport
}

/** Returns the reason and next step of everything that an apply did not do, by address. */
export function notDoneOf({ notDone }: ApplyReport): Readonly<Record<string, string>> {
  return Object.fromEntries(notDone.map(({ address, reason, hint = '' }) => [address, `${reason} | ${hint}`]))
}

/** Returns those of these test packages whose files are on the machine. */
export async function presentOf(stock: StockMachine, names: readonly string[]): Promise<readonly string[]> {
  const listing = await stock.must(
    `for one in ${names.join(' ')}; do [ ! -e /usr/share/$one/version ] || echo $one; done`,
  )
  return listing.split('\n').filter((name) => name !== '')
}

/** Waits until a shell command succeeds on the machine. */
export async function untilTrue(stock: StockMachine, script: string): Promise<void> {
  await until(script, async () => ((await stock.run(script)).code === 0 ? true : undefined), { timeoutMs: 240_000 })
}
