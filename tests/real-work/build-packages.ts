import { createHash } from 'node:crypto'
import {
  chownSync,
  cpSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { TOOL_PINS } from '@muster/contexts/distributions/tool-pins.ts'
import { parse } from 'yaml'
import { digestOf } from '../image/recipe.ts'
import { cachedEntry } from '../machine-cache.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { GUIDE_PACKAGES } from './workflow-guide.ts'

/*
 * `build-packages.ts CACHE`: downloads a part of conda-forge unless it is cached, and prints a folder with the channel
 * `conda/conda-forge`, the wheel index `pypi`, the workflow guide's `wheels` from PyPI, and the package `rclone`.
 * The caller must hold the cache lock.
 */

/** Pure Python packages that are repacked as wheels for the index. */
const WHEELS = ['uncertainties']
/** The channel can solve each of these. */
const ENVIRONMENTS = [
  [...dependenciesOf('analysis'), 'pip', ...WHEELS],
  dependenciesOf('mpi'),
  ['r-base'],
  GUIDE_PACKAGES.python,
  GUIDE_PACKAGES.rule,
]
const NOBODY = 65_534
const PINNED = Object.values(TOOL_PINS.x86_64).flat().map(withoutHash)

interface CondaPackage {
  readonly name: string
  readonly version: string
  readonly subdir: string
  readonly fn: string
  readonly url: string
}

function dependenciesOf(example: string): readonly string[] {
  return parse(readFileSync(join(PROJECT_ROOT, 'examples', example, 'environment.yml'), 'utf8')).dependencies
}

function withoutHash(pin: string): string {
  return pin.replace(/#.*/, '')
}

function pathOf({ subdir, fn }: CondaPackage): string {
  return `${subdir}/${fn}`
}

function micromamba(...args: readonly string[]): Promise<string> {
  return outputOf(startProgram('micromamba', args))
}

async function build(folder: string): Promise<void> {
  const channel = join(folder, 'conda/conda-forge')
  const packages: CondaPackage[] = []
  const options = ['--dry-run', '--json', '--name=channel', '--override-channels', '--channel=conda-forge']
  for (const specs of ENVIRONMENTS)
    packages.push(...JSON.parse(await micromamba('create', ...options, ...specs)).actions.LINK)
  const source = new URL('..', packages[0]?.url)
  const files = [...new Set([...PINNED, ...packages.map(pathOf)])].flatMap((path) => [
    '--output',
    join(channel, path),
    source + path,
  ])
  await outputOf(
    startProgram('curl', [
      '-fsSL',
      '--fail-early',
      '--retry',
      '3',
      '--parallel',
      '--parallel-max',
      '4',
      '--create-dirs',
      ...files,
    ]),
  )
  for (const subdir of ['linux-64', 'noarch'])
    writeFileSync(join(channel, subdir, 'repodata.json'), formatIndex(subdir, packages))
  for (const one of packages.filter(({ name }) => WHEELS.includes(name)))
    await repackAsWheel(join(channel, pathOf(one)), join(folder, 'pypi', one.name), `${one.name}-${one.version}`)
  await micromamba('package', 'extract', join(channel, withoutHash(TOOL_PINS.x86_64.rclone[0])), join(folder, 'rclone'))
  await downloadWheels(folder)
}

/** It uses the guide's Python, for which some of them are compiled. */
async function downloadWheels(folder: string): Promise<void> {
  using work = mkdtempDisposableSync(join(tmpdir(), 'muster-wheels-'))
  const [prefix, home] = [join(work.path, 'python'), join(work.path, 'home')]
  await micromamba(
    'create',
    '--yes',
    `--prefix=${prefix}`,
    '--override-channels',
    '--channel=conda-forge',
    ...GUIDE_PACKAGES.python,
  )
  mkdirSync(home)
  // Building a wheel runs its package's code, which must not be root.
  const isRoot = process.getuid?.() === 0
  if (isRoot) for (const path of [work.path, home]) chownSync(path, NOBODY, NOBODY)
  const user = isRoot ? ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'] : []
  const pip = [join(prefix, 'bin/python'), '-m', 'pip', 'wheel', '--quiet', '--no-cache-dir', ...GUIDE_PACKAGES.wheels]
  await outputOf(startProgram('env', [...user, ...pip], { cwd: home }))
  cpSync(home, join(folder, 'wheels'), { recursive: true })
  const links = readdirSync(join(folder, 'wheels')).map((name) => `<a href="${name}">${name}</a>\n`)
  writeFileSync(join(folder, 'wheels/index.html'), links.join(''))
}

function formatIndex(subdir: string, packages: readonly CondaPackage[]): string {
  const records = (ending: string) =>
    Object.fromEntries(
      packages
        .filter((one) => one.subdir === subdir && one.fn.endsWith(ending))
        .map((one) => [one.fn, { ...one, url: undefined, channel: undefined }]),
    )
  return JSON.stringify({ info: { subdir }, packages: records('.tar.bz2'), 'packages.conda': records('.conda') })
}

async function repackAsWheel(archive: string, folder: string, release: string): Promise<void> {
  const [unpacked, wheel] = [join(folder, 'unpacked'), join(folder, `${release}-py3-none-any.whl`)]
  const cwd = join(unpacked, 'site-packages')
  mkdirSync(folder, { recursive: true })
  await micromamba('package', 'extract', archive, unpacked)
  // These describe the installation from which the package was made.
  for (const name of ['direct_url.json', 'INSTALLER', 'REQUESTED'])
    rmSync(join(cwd, `${release}.dist-info`, name), { force: true })
  await outputOf(startProgram('python3', ['-m', 'zipfile', '--create', wheel, ...readdirSync(cwd)], { cwd }))
  rmSync(unpacked, { recursive: true })
  const hash = createHash('sha256').update(readFileSync(wheel)).digest('hex')
  writeFileSync(join(folder, 'index.html'), `<a href="${basename(wheel)}#sha256=${hash}">${basename(wheel)}</a>\n`)
}

const digest = digestOf(JSON.stringify([ENVIRONMENTS, PINNED, GUIDE_PACKAGES]))
process.stdout.write(await cachedEntry(process.argv[2] ?? '', { kind: 'packages', digest }, build))
