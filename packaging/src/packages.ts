import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, relative } from 'node:path'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { layAgentTree, type PackageTree } from './agent-tree.ts'
import { ARCHITECTURES, architectureOf } from './architecture.ts'
import type { BuildInput, BuiltProgram } from './build-program.ts'
import { DEBIAN_SCRIPTS } from './package-scripts.ts'
import { runTool } from './run-tool.ts'
import { OLDEST_GLIBC } from './shipped-program.ts'

/** Output folder, timestamp and compression level for packages. */
export interface PackageInput extends Pick<BuildInput, 'out' | 'epoch'> {
  /** `small` takes minutes per file; `fast` is for tests. @default 'small' */
  readonly compression?: 'small' | 'fast'
  /** The release folder to include, from which the coordinator hands out the other programs. */
  readonly downloads?: string
}

/** Extra files for each package (units and config files), by program name. */
const FILES = join(import.meta.dirname, '../files')
const DEBIAN_COMPRESSION = { small: ['-Zxz', '-z6', '--threads-max=1'], fast: ['-Znone'] } as const

/** Maintainer field of the packages; the project has no address yet. */
const MAINTAINER = 'Muster <muster@localhost>'

/** Builds a reproducible `NAME-VERSION-linux-ARCH.tar.xz` with the program and its SBOM. */
export function makeTarball(input: PackageInput, { program, version, file, sbom }: BuiltProgram): string {
  const level = input.compression === 'fast' ? '-0' : '-6'
  const name = `${program.name}-${version}-linux-${architectureOf(file)}.tar.xz`
  const fixed = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--mode=u=rwX,go=rX']
  const target = join(input.out, name)
  const how = [...fixed, `--mtime=@${input.epoch}`, `--use-compress-program=xz ${level} -T1`, '-cf', target]
  runTool('tar', [...how, basename(file), basename(sbom)], { cwd: join(file, '..') })
  return target
}

/** Builds `NAME_VERSION_ARCH.deb`. The agent's package includes everything that `muster-agent install` would. */
export function makeDebianPackage(
  { out, epoch, downloads, compression = 'small' }: PackageInput,
  built: BuiltProgram,
): string {
  const { program, version } = built
  const architecture = ARCHITECTURES[architectureOf(built.file)].debian
  const folder = mkdtempSync(join(tmpdir(), 'muster-deb-'))
  try {
    chmodSync(folder, 0o755)
    const { configFiles } = layPackageTree(built, folder, downloads)
    const control = join(folder, 'DEBIAN')
    mkdirSync(control, { mode: 0o755 })
    writeFileSync(join(control, 'control'), controlOf(built, architecture), { mode: 0o644 })
    if (configFiles.length > 0) writeFileSync(join(control, 'conffiles'), `${configFiles.join('\n')}\n`)
    if (program.name === 'muster-agent') {
      for (const [name, text] of Object.entries(DEBIAN_SCRIPTS))
        writeFileSync(join(control, name), text, { mode: 0o755 })
    }
    const target = join(out, `${program.name}_${version}_${architecture}.deb`)
    runTool('dpkg-deb', ['--root-owner-group', ...DEBIAN_COMPRESSION[compression], '--build', folder, target], {
      env: { ...toolEnvironment(), SOURCE_DATE_EPOCH: String(epoch) },
    })
    return target
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Lays out a package's files, with the SBOM, license and changelog under /usr/share/doc. */
export function layPackageTree(built: BuiltProgram, folder: string, downloads?: string): PackageTree {
  const { program, file, sbom } = built
  const documents = join(folder, 'usr/share/doc', program.name)
  copy(sbom, documents, basename(sbom), 0o644)
  copy(join(import.meta.dirname, '../../LICENSE'), documents, 'copyright', 0o644)
  copy(join(import.meta.dirname, '../../CHANGELOG.md'), documents, 'CHANGELOG.md', 0o644)
  if (program.name === 'muster-agent') return layAgentTree(file, folder)
  copy(file, join(folder, 'usr/bin'), program.name, 0o755)
  const files = copyFolder(join(FILES, program.name), folder)
  const shared = join(folder, 'usr/share', program.name)
  if (downloads !== undefined) copyFolder(downloads, join(shared, 'releases'))
  if (program.name === 'muster-coordinator') copyFolder(join(FILES, '../monitoring'), join(shared, 'monitoring'))
  return { folder, configFiles: files.filter((path) => path.startsWith('etc/')).map((path) => `/${path}`) }
}

/** Copies a folder's files, and makes them readable for everyone. @returns their relative paths */
function copyFolder(from: string, to: string): readonly string[] {
  const files = listFiles(from)
  for (const path of files) copy(join(from, path), dirname(join(to, path)), basename(path), 0o644)
  return files
}

/** Lists a folder's files recursively, sorted. Returns nothing if it does not exist. */
function listFiles(folder: string): readonly string[] {
  if (!existsSync(folder)) return []
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true })
  const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name))
  return files.map((path) => relative(folder, path)).sort(compareStrings)
}

/** A version as dpkg and RPM write it: a hyphen would start the package's revision, and `~` sorts before the release. */
export function packageVersion(version: string): string {
  return version.replaceAll('-', '~')
}

function controlOf({ program, version }: BuiltProgram, architecture: string): string {
  return `Package: ${program.name}
Version: ${packageVersion(version)}
Architecture: ${architecture}
Maintainer: ${MAINTAINER}
Section: admin
Priority: optional
Depends: ${[`libc6 (>= ${OLDEST_GLIBC})`, 'libstdc++6', ...(program.depends?.debian ?? [])].join(', ')}
Description: ${program.summary}
`
}

function copy(from: string, folder: string, name: string, mode: number): void {
  mkdirSync(folder, { recursive: true, mode: 0o755 })
  copyFileSync(from, join(folder, name))
  chmodSync(join(folder, name), mode)
}

/** A minimal environment for packaging tools, so that the caller's environment cannot affect the output. */
export function toolEnvironment(): NodeJS.ProcessEnv {
  return { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C' }
}
