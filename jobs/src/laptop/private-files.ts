import { type BigIntStats, existsSync } from 'node:fs'
import { basename, dirname, extname, join, parse } from 'node:path'
import { hasCredentialName } from '@muster/runtime/workstation/credential-patterns.ts'
import { readStart, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { isCode } from './file-kinds.ts'
import type { GitView } from './git-ignored.ts'

/*
 * What git ignores may be a secret, unless it is data or a build. A small text that could be settings or data counts as
 * settings, unless it is one of many: people write settings, and programs write series.
 */

/** The files of a folder that do not simply go with a job, by relative path. */
export interface PrivateFiles {
  /** Caches and editors' files, which are neither sent nor asked about. */
  readonly skipped: readonly string[]
  /** The settings, code and hidden files that git ignores. Each has the path that one question can cover it with. */
  readonly groups: ReadonlyMap<string, string>
}

/** The first line has editors' files, and the others have caches. The folder of setuptools has copies of the code. */
const SKIPPED = [
  /(^|\/)(\.(idea|vscode|vs|history|spyproject|Rproj\.user)\/|(\.Rhistory|\.#[^/]*|#[^/]*#|[^/]*(~|\.sw[m-p]))$)/,
  /(^|\/)(\.(cache|hypothesis|nox|eggs|direnv|gradle|ccls-cache|jupyter_cache|virtual_documents)|htmlcov)\//,
  /(^|\/)(build\/(lib\/.*\.py$|bdist\.)|(\.coverage|\.eslintcache|Thumbs\.db|\._[^/]*)$)/,
]
const SETTINGS = /\.(ya?ml|toml|ini|cfg|conf|config|properties|tfvars|tfstate|pem|key|jks|ipynb)$/i
const TABLE_OR_REPORT = /\.(csv|tsv|dat|jsonl|log|out|err|svg|eps|pdf|html|tex|d)$/i
const SETTINGS_OR_DATA = /\.(json|txt|xml)$|^[^.]+$/i
/** In a text of an unknown format: an assignment, or a word alone, as a token is. */
const LIKE_SETTINGS = /\w["']?[ \t]*(=|: |<-)[ \t]*\S|^\s*\S+\s*$/
const ONLY_NUMBERS = /^(?:[\d\s.,;+-]|(?<=\d)e)*$/i
/** Folders that a tool writes as a whole, by their name, or by a file in them. */
const TOOL_FOLDER = /^(mlruns|mlartifacts|.+\.egg-info)$/
const TOOL_FILES = ['CMakeCache.txt', 'build.ninja', 'config.status', '.rustc_info.json']
/** A Makefile marks no folder, but its generated code is no secret either. */
const BUILT_SOURCE = /(^|\/)(_?build|obj)[^/]*\/.*\.(c|cc|cpp|cxx|cu|h|hpp|inc|f90|s|mk|cmake)$/i
const MAX_SETTINGS_BYTES = 100_000
/** This many files are data if their paths differ only in numbers, or if they are in one folder. */
const MANY = { inSeries: 10, inFolder: 100 } as const

/** Whether a file's name alone shows that it is data. */
export function hasDataName(path: string): boolean {
  return TABLE_OR_REPORT.test(path) && !isHidden(path) && !isNamedLikeCredential(path)
}

const isHidden = (path: string) => /(^|\/)\./.test(path)
/** As `token.pickle` and `credentials.csv` are. */
const isNamedLikeCredential = (path: string) => hasCredentialName(parse(path).name, false)
const seriesOf = (path: string) => path.replaceAll(/[a-z]*\d[a-z\d]*|[a-f]{8,}/gi, '#')

/** Sorts the files of a real folder. @param isSettled - selects the files that need no judgment, such as a job's results */
export function findPrivateFiles(
  folder: string,
  files: ReadonlyMap<string, BigIntStats>,
  git: GitView,
  isSettled: (path: string) => boolean,
): PrivateFiles {
  const {
    skipped = [],
    ignored = [],
    others = [],
  } = Object.groupBy(files.keys(), (path) => {
    const state = git(path)
    if (state !== 'tracked' && SKIPPED.some((pattern) => pattern.test(path)) && !isSettled(path)) return 'skipped'
    return state === 'ignored' ? 'ignored' : 'others'
  })
  if (ignored.length === 0) return { skipped, groups: new Map() }

  const mixed = new Set([...new Set(others.map(dirname))].flatMap(withParents))
  const ignoredFolders = (path: string) => withParents(dirname(path)).filter((one) => one !== '.' && !mixed.has(one))
  const toolFolders = new Map<string, boolean>()
  const isToolFolder = (path: string) =>
    toolFolders.getOrInsertComputed(
      path,
      () => TOOL_FOLDER.test(basename(path)) || TOOL_FILES.some((name) => existsSync(join(folder, path, name))),
    )
  const { settings = [], either = [] } = Object.groupBy(ignored, (path) =>
    ignoredFolders(path).some(isToolFolder) ? 'data' : judgeByName(path, Number(files.get(path)?.size)),
  )
  // The project's top has the user's own files, however many results lie among them.
  const kindInFolder = (path: string) =>
    dirname(path) === '.' && mixed.has('.') ? path : `${dirname(path)}/*${extname(path)}`
  const few = withoutMany(withoutMany(either, seriesOf, MANY.inSeries), kindInFolder, MANY.inFolder)
  const doubtful = [
    ...settings.filter((path) => !isSettled(path) && !hasOnlyNumbers(readStart(join(folder, path)))),
    ...few.filter((path) => !isSettled(path) && mayBeSettings(path, readStart(join(folder, path)))),
  ]
  return { skipped, groups: new Map(doubtful.map((path) => [path, ignoredFolders(path).at(-1) ?? dirname(path)])) }
}

function judgeByName(path: string, bytes: number): 'settings' | 'either' | 'data' {
  if (hasDataName(path) || (BUILT_SOURCE.test(path) && !isHidden(path))) return 'data'
  if (isHidden(path) || isCode(path) || SETTINGS.test(path)) return 'settings'
  if (bytes > MAX_SETTINGS_BYTES) return 'data'
  return isNamedLikeCredential(path) ? 'settings' : 'either'
}

function withoutMany(paths: readonly string[], keyOf: (path: string) => string, many: number): readonly string[] {
  return [...Map.groupBy(paths, keyOf).values()].filter(({ length }) => length < many).flat()
}

/** Such as an empty marker, or `.python-version`. */
const hasOnlyNumbers = (text: string) => text.length <= MAX_SETTINGS_BYTES && ONLY_NUMBERS.test(text)

/** A program or binary data has a NUL, which no text has. */
function mayBeSettings(path: string, text: string): boolean {
  if (text.includes('\0') || hasOnlyNumbers(text)) return false
  return SETTINGS_OR_DATA.test(basename(path)) || LIKE_SETTINGS.test(text) || text.startsWith('#!')
}
