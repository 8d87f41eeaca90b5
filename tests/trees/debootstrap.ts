import { spawn, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { runTool } from '../image/run-tool.ts'

/** The contents of a Debian tree. */
export interface DebianContents {
  /** Name of a Debian release. @default the host's release */
  readonly release?: string
  /** Parts of that release's archive in addition to `main`. */
  readonly components?: readonly string[]
  /** Debian packages in addition to the required ones. */
  readonly packages: readonly string[]
  /** Paths to exclude because nothing reads them. */
  readonly leaveOut: readonly string[]
}

/** Called for each step of the build. */
export type Report = (line: string) => void

/** Manuals and translations, which no test reads. */
export const DOCUMENTS: readonly string[] = [
  '/usr/share/doc/*',
  '/usr/share/man/*',
  '/usr/share/locale/*',
  '/usr/share/info/*',
]

/**
 * Builds a Debian tree from the host's apt sources, and removes all traces of the host from it.
 *
 * @throws if the build fails; the tools' output has already been reported
 */
export async function makeDebianTree(contents: DebianContents, tree: string, report: Report): Promise<void> {
  const status = await debootstrap(contents, tree, report)
  if (status !== 0) throw new Error(`mmdebstrap ended with ${status}`)
  leaveNoHostBehind(tree)
}

/** Writes small files, given by absolute path, into a tree. */
export function writeFiles(tree: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(tree, path)), { recursive: true })
    writeFileSync(join(tree, path), text)
  }
}

/**
 * Downloads packages, and the dependencies that a tree lacks, from the host's Debian archive into a folder. The host's
 * own package state is not touched.
 */
export async function downloadPackages(
  { release, packages }: Pick<DebianContents, 'release' | 'packages'>,
  tree: string,
  folder: string,
  sources = hostSources(() => undefined, release),
): Promise<void> {
  const options = await updateLists(tree, folder, sources)
  await runTool('apt-get', [...options, 'install', '--yes', '--no-install-recommends', '--download-only', ...packages])
  for (const name of readdirSync(folder)) {
    // apt escapes the colon after an epoch, and would escape it again in a URL.
    if (name.endsWith('.deb')) renameSync(join(folder, name), join(folder, name.replace(/_\d+%3a/, '_')))
    else rmSync(join(folder, name), { recursive: true })
  }
}

/** Writes the whole package index of a release to `folder/Packages`, from the host's Debian archive. */
export async function downloadIndex(release: string, tree: string, folder: string): Promise<void> {
  await updateLists(
    tree,
    folder,
    hostSources(() => undefined, release),
  )
  const script = 'cd "$1"; /usr/lib/apt/apt-helper cat-file lists/*_Packages* >Packages; rm -r lists sources.list'
  await runTool('sh', ['-ec', script, 'sh', folder])
}

/** @returns the options with which apt uses the lists in `folder`, and the installed packages of `tree` */
async function updateLists(tree: string, folder: string, sources: string): Promise<readonly string[]> {
  const lists = join(folder, 'lists')
  mkdirSync(join(lists, 'partial'), { recursive: true })
  writeFileSync(join(folder, 'sources.list'), sources)
  const settings = {
    'Dir::Etc::sourcelist': join(folder, 'sources.list'),
    'Dir::Etc::sourceparts': '-',
    'Dir::State::lists': lists,
    'Dir::State::status': join(tree, 'var/lib/dpkg/status'),
    'Dir::State::extended_states': '/dev/null',
    'Dir::Cache::archives': folder,
    'Dir::Cache::pkgcache': '',
    'Dir::Cache::srcpkgcache': '',
    'Acquire::Languages': 'none',
    'APT::Sandbox::User': 'root',
  }
  const options = ['--quiet=2', ...Object.entries(settings).map(([name, value]) => `-o${name}=${value}`)]
  await runTool('apt-get', [...options, 'update'])
  return options
}

async function debootstrap(contents: DebianContents, tree: string, report: Report): Promise<number> {
  const options = [
    // An interrupted build is discarded, so there is no need to sync files.
    '--dpkgopt=force-unsafe-io',
    ...contents.leaveOut.map((path) => `--dpkgopt=path-exclude=${path}`),
    ...hostAptOptions().map((line) => `--aptopt=${line}`),
    `--include=${contents.packages.join(',')}`,
  ]
  // mmdebstrap mounts /proc and others in the tree. A private namespace removes these mounts even if it is killed;
  // leftovers would break every later build.
  const command = ['--mount', 'mmdebstrap', '--mode=root', '--variant=minbase', ...options, '', tree, '-']
  const child = spawn('unshare', command, { stdio: ['pipe', 'ignore', 'pipe'] })
  const components = ['main', ...(contents.components ?? [])].join(' ')
  child.stdin.end(hostSources(report, contents.release).replaceAll(/ main$/gm, ` ${components}`))
  // Report only mmdebstrap's own lines ("I: …"), because apt's would reveal the mirror.
  const lines: string[] = []
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    lines.push(...text.split(/[\r\n]+/))
    for (const line of text.split(/[\r\n]+/)) if (/^[IWE]: [^/]*$/.test(line)) report(line.slice(3))
  })
  const status = await new Promise<number>((resolve, reject) =>
    child.on('error', reject).on('exit', (code) => resolve(code ?? 1)),
  )
  if (status !== 0) for (const line of lines.slice(-20)) report(line.replace(/[a-z+]+:\/\/\S+/g, '(archive)'))
  return status
}

/**
 * Returns the host's Debian sources as one-line entries. It queries apt, so any source format works.
 *
 * @param release - a different release from the same archive, without its updates
 */
export function hostSources(report: Report, release: string | undefined): string {
  const listPackages = () =>
    output('apt-get', [
      'indextargets',
      '--format',
      'deb $(REPO_URI) $(RELEASE) $(COMPONENT)',
      'Created-By: Packages',
      'Origin: Debian',
    ])
  let sources = listPackages()
  if (sources === '') {
    report("updating this machine's package lists")
    spawnSync('apt-get', ['update', '-q'], { stdio: 'ignore' })
    sources = listPackages()
  }
  if (sources === '')
    throw new Error('apt has no Debian sources on this machine; run apt-get update and check its output')
  const lines = sources.split('\n')
  const selected =
    release === undefined || lines.some((line) => line.endsWith(` ${release} main`))
      ? lines
      : lines.flatMap((line) => (/ [a-z]+ main$/.test(line) ? line.replace(/ [a-z]+ main$/, ` ${release} main`) : []))
  return `${[...new Set(selected)].join('\n')}\n`
}

/** Returns the host's apt options for proxies and checks, which the bootstrap also needs. */
export function hostAptOptions(): readonly string[] {
  return output('apt-config', ['dump'])
    .split('\n')
    .filter((line) => /^Acquire::(https?::Proxy|Check-|Retries)/.test(line))
    .map((line) => line.replace(/;$/, ''))
}

function output(program: string, args: readonly string[]): string {
  return spawnSync(program, args, { encoding: 'utf8' }).stdout.trim()
}

/** Removes host-specific data: apt sources, name servers, the hostname and build logs. */
function leaveNoHostBehind(tree: string): void {
  const gone = ['etc/apt/sources.list', 'etc/apt/apt.conf.d/99mmdebstrap', 'etc/resolv.conf', 'etc/machine-id']
  // systemd-resolved keeps a copy of the file that it replaces.
  gone.push('etc/.resolv.conf.systemd-resolved.bak')
  for (const path of gone) rmSync(join(tree, path), { force: true })
  for (const folder of ['var/log', 'var/lib/apt/lists', 'var/cache/apt', 'etc/apt/sources.list.d']) {
    for (const entry of readdirSync(join(tree, folder))) rmSync(join(tree, folder, entry), { recursive: true })
  }
  writeFileSync(join(tree, 'etc/hostname'), 'debian\n')
  writeFileSync(join(tree, 'etc/hosts'), '127.0.0.1 localhost\n')
}
