import { existsSync, lstatSync, readlinkSync } from 'node:fs'
import { basename, dirname, extname, join, relative, resolve } from 'node:path'
import { parseClientYaml } from '@muster/clouds/drivers/settings/client-files.ts'
import { hasCredentialName } from '@muster/runtime/workstation/credential-patterns.ts'
import {
  foldPath,
  followLinks,
  ifAccessible,
  matchLocations,
  pathsIn,
  readStart,
  withParents,
} from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import { openCredentialFinder } from '../laptop/credential-files.ts'
import type { Upload } from '../laptop/local-state.ts'
import { isEnvironment } from '../laptop/project-files.ts'

/*
 * A job's results are untrusted. What is known to configure or run something is quarantined. No list of that is
 * complete, so everything else is named to the user, unless it is known to be plain data.
 */

/** Whether a downloaded file or folder must stay out of the project. @param path - relative to the project */
export type NeedsReview = (source: string, path: string) => boolean

type Target = Pick<Upload, 'folder' | 'stamps' | 'produced'>

const extensions = (list: string) => new Set(list.split(/\s+/).map((name) => `.${name}`))

const DATA = extensions(`png jpg jpeg gif webp tif tiff pdf mp4 wav csv tsv dat log out err jsonl npy npz parquet arrow
  h5 hdf5 nc fits root vtk vtu xyz pdb dcd xtc fa fasta fastq bam vcf nii safetensors`)
const CODE = extensions(`py pyc pyw pyx pyd ipy sh bash zsh csh fish ps1 bat cmd vbs r rmd qmd jl m pl pm rb lua tcl php
  js mjs cjs jsx ts mts cts tsx c h cc cpp cxx hpp cu f f90 rs go java scala class jar so dylib dll exe o a whl egg mk
  cmake gradle nix tf smk nf wdl cwl sbatch slurm el vim sty cls desktop service plist command lnk url code-workspace
  rproj context`)
const SETTINGS = extensions('yaml yml toml ini cfg conf config env lock pem crt')
/** Folders that Python or macOS loads code from. */
const BUNDLES = extensions('app egg egg-info dist-info')
const NAMES = [
  /^((gnu)?make|docker|container|snake|vagrant|just|rake|gem|pip|proc|jenkins)file(\.|$)/,
  /^(cmakelists|(.*-)?(requirements|constraints).*)\.(txt|in)$|^(sconstruct|meson\.build|latexmkrc|go\.mod)$/,
  /^(package(-lock)?|[jt]sconfig|composer|deno|kernel|jupyter_\w+_config)\.json$/,
  // These decide where credentials are sent and who is trusted, in whichever folder they are used.
  /^clouds-public\.|^(authorized_keys|known_hosts|ssh_config)|\.(pub|keys)$/,
]
/** Names that no tool takes its settings from. */
const RESULT_NAME = /(^|[._-])(metrics?|results?|scores?|stats|statistics|summary|outputs?|out|report|fit)[._\d-]/
/** Hidden files of the Zarr data format. */
const HIDDEN_DATA = /^\.z(array|attrs|group|metadata)$/
/** A script, a program, a context, user-data, or the HEAD that makes git read a folder's `config` and `hooks`. */
const ACTIVE_CONTENT = /^(#!\s*\/|.ELF|#cloud-(config|boothook)|ref:\s*refs\/)|(^|\n)\[amiconfig\]/
/** A public key or a certificate, which the user may later grant access to. */
const PUBLIC_KEY = /\b(ssh-|ecdsa-sha2-)[\w@.-]{1,60}\s+AAAA|BEGIN (CERTIFICATE|[A-Z0-9 ]{0,20}PUBLIC KEY)/

/** Whether a name is that of plain data: a picture, a table, a log, or a numbered chunk. */
export function isPlainData(path: string): boolean {
  return DATA.has(extname(foldPath(path).replace(/\.(gz|xz|zst)$/, ''))) || /(^|[./])\d+$/.test(path)
}

/** Returns the test for the results that go into one folder. Apply it before any of them is moved there. */
export async function openResultPolicy(deps: JobsDeps, upload: Target): Promise<NeedsReview> {
  const folder = followLinks(upload.folder)
  const credentials = await openCredentialFinder(deps)
  const isInUse = matchLocations(await findFilesInUse(deps, { ...upload, folder }))
  const own = [...upload.stamps.keys()].filter((path) => !upload.produced.has(path)).map(foldPath)
  const isActive = (name: string) => isCode(name) || (SETTINGS.has(extname(name)) && !RESULT_NAME.test(name))
  // Tools look for their settings at the top of a project, and beside her code and her other settings.
  const configured = new Set(['.', ...own.filter((path) => isActive(basename(path))).map((path) => dirname(path))])

  /** A link would redirect whatever the user writes to it later, so it may only lead to a folder of results. */
  function isHarmlessLink(source: string, path: string): boolean {
    const linked = join(dirname(path), readlinkSync(source))
    const downloaded = (inner: string) => resolve(source, relative(path, inner))
    const isAccepted = (inner: string) =>
      ifAccessible(() => lstatSync(downloaded(inner)))?.isDirectory() === true && !needsReview(downloaded(inner), inner)
    const isJobs = (inner: string) => upload.produced.has(inner) || !existsSync(join(folder, inner))
    return isJobs(linked) && isJobs(path) && withParents(linked).slice(0, -1).every(isAccepted)
  }

  const needsReview: NeedsReview = (source, path) => {
    const target = join(folder, path)
    const stats = lstatSync(source)
    const name = foldPath(basename(path))
    if (isHiddenOrDeceptive(name) || hasCredentialName(path, !stats.isFile())) return true
    if (isInUse(target) || credentials.isLocation(target)) return true
    if (stats.isSymbolicLink()) return extname(name) !== '' || isCode(name) || !isHarmlessLink(source, path)
    if (stats.isDirectory()) return BUNDLES.has(extname(name)) || isEnvironment(source) || isEnvironment(target)
    // Elsewhere, a file in the format of settings is usually a result, or a record of the job's parameters.
    if (isCode(name) || name === 'head' || (isActive(name) && configured.has(foldPath(dirname(path))))) return true
    // On a FAT or Windows drive, data is executable too.
    if (!isPlainData(name) && [source, target].some(isExecutable)) return true
    return [source, target]
      .map(readStart)
      .some(
        (text) =>
          ACTIVE_CONTENT.test(text) ||
          PUBLIC_KEY.test(text) ||
          credentials.isContent(text) ||
          parseDefinition(name, text) !== undefined,
      )
  }
  return needsReview
}

function isCode(name: string): boolean {
  return CODE.has(extname(name)) || /\.so\.[\d.]+$/.test(name) || NAMES.some((pattern) => pattern.test(name))
}

function isHiddenOrDeceptive(name: string): boolean {
  return (name.startsWith('.') && !HIDDEN_DATA.test(name)) || explainDeceptiveName(name) !== undefined
}

/** Returns why a name is unsafe, whatever the file contains. */
export function explainDeceptiveName(name: string): string | undefined {
  if (name.startsWith('-')) return 'a command such as rm * would take its name for an option'
  if (name.includes('\\')) return 'a Windows drive would take its name for a path'
  return /^[^.]{1,6}~\d+(\.|$)/.test(name) ? "on a Windows drive, it may be another file's short name" : undefined
}

function isExecutable(path: string): boolean {
  const stats = existsSync(path) ? lstatSync(path) : undefined
  return stats?.isFile() === true && (stats.mode & 0o111) !== 0
}

/** Lists what configures this computer under any name: definitions, the files that they name, and targets of links. */
async function findFilesInUse(deps: JobsDeps, { folder, stamps }: Target): Promise<readonly string[]> {
  const deployed = await deps.listDefinitionFiles()
  const uploaded = [...stamps.keys()].map((path) => join(folder, path))
  const nearby = [...withParents(folder), deps.environment.home].flatMap(pathsIn)
  const paths = [...new Set([...deployed, ...uploaded, ...nearby])]
  const named = paths.filter(mayBeDefinition).flatMap((path) => {
    const files = stringsIn(parseDefinition(path, readStart(path))).filter((text) =>
      /^[^\n\0]*[./][^\n\0]+$/.test(text),
    )
    return files.map((file) => resolve(dirname(path), file))
  })
  const linked = paths.filter((path) => {
    const name = foldPath(basename(path))
    const isActive =
      name.startsWith('.') || isCode(name) || SETTINGS.has(extname(name)) || hasCredentialName(name, false)
    return isActive && followLinks(path) !== path
  })
  const inUse = [...deployed, ...named, ...linked, ...pathsIn(join(folder, '.git', 'hooks'))]
  // A mount point in a definition, such as /home, must not cover the whole project.
  return inUse.filter((path) => foldPath(followLinks(path)).startsWith(`${foldPath(folder)}/`))
}

function mayBeDefinition(path: string): boolean {
  return /\.(ya?ml|json)$/i.test(path)
}

function parseDefinition(path: string, text: string): object | undefined {
  // Parsing is slow, and only an escape or an escaped line break can spell the key in another way.
  if (!mayBeDefinition(path) || !/services|\\[xuU\r\n]/.test(text)) return undefined
  try {
    const value = parseClientYaml(text, path)
    return 'services' in value || 'definition' in value ? value : undefined
  } catch {
    // It may be in the middle of an edit, so its paths still count.
    return text.match(/\.\/[^\s"',}]+/g) ?? undefined
  }
}

function stringsIn(value: unknown, seen = new Set<object>()): readonly string[] {
  if (typeof value === 'string') return [value]
  // A YAML alias can form a cycle.
  if (typeof value !== 'object' || value === null || seen.has(value)) return []
  seen.add(value)
  return Object.values(value).flatMap((item) => stringsIn(item, seen))
}
