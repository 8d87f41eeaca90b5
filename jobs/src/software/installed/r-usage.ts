import { basename } from 'node:path'
import { readAdmittedStart } from '../../laptop/gate.ts'
import { withoutComments } from '../../laptop/scripts.ts'
import type { Project } from '../recipe.ts'

/** The names that may stand for packages in a command's R code. */
export interface RUsage {
  /** Those that the command's own scripts load by name. */
  readonly loaded: ReadonlySet<string>
  /** Also those that it could load. A missing package is worse than a superfluous one. */
  readonly possible: ReadonlySet<string>
}

const MAX_SCANNED_FILES = 2000
const R_SOURCE = /\.(r|rmd|qmd|rnw|rprofile)$/i
const LOADERS = 'library|require|requireNamespace|loadNamespace|attachNamespace'
const LOADED = new RegExp(
  String.raw`(?<=\b(?:${LOADERS})\s{0,9}\(\s{0,80}(?:package\s?=\s?)?["'\`]?)[\w.]+|(?<![\w.])[\w.]{1,80}(?=["'\`]?::)`,
  'g',
)
/** As in `c("a", "b")`, or in `method = "glmnet"`, for which another package loads that one. */
const QUOTED = /(?<=["'])[\w.]{1,80}(?=\\?["'])/g
/** Ways to load packages whose names are computed, or stand in a list without quotes. */
const LOADS_INDIRECTLY = new RegExp(
  [
    String.raw`\bcharacter\.only\b|@import|\b(pacman|librarian|box|import|groundhog|needs|xfun|easypackages)(::|["']?\))`,
    String.raw`[,(=>]\s{0,80}["']?(base::)?(${LOADERS})["']?\s{0,80}[,)]`,
    String.raw`Namespace\((?!\s{0,80}["'])|\b(library|require)\(\s{0,80}(?!package\b)[\w.]{1,80}\s?=`,
  ].join('|'),
)
/** Ways to run files without naming them: a computed path, another process, or a package that finds them by itself. */
const RUNS_UNNAMED_FILES = new RegExp(
  [
    String.raw`\bsource\s?\((?!\s{0,80}["'][^"']{1,200}["']\s{0,80}[,)])|[,(=>]\s{0,80}(sys\.)?source\s{0,80}[,)]`,
    String.raw`\b(system2?|parse|source\w{1,20})\(`,
    String.raw`\b(targets|drake|devtools|pkgload|testthat|tinytest|shiny|plumber|box|modules|callr|batchtools)\b`,
    String.raw`\b(rmarkdown|knitr|bookdown|quarto|workflowr|ProjectTemplate)\b`,
  ].join('|'),
)
/** A start of R whose script is not written out, as in `Rscript $step` or `R CMD check`. */
const STARTS_UNNAMED_SCRIPT = /(?<![\w.-]|^#!.{0,80})(Rscript|R)(?=\s|$)(?!.{0,200}\s-e\s|[^$*%{\n]{0,200}\w\.[Rr]\b)/m

const listTokens = (text: string) => text.split(/[^\w.]+/)
const listMatches = (texts: readonly string[], pattern: RegExp) => texts.flatMap((text) => text.match(pattern) ?? [])

/** Scans the R code that the command reaches. Where it cannot be followed, that is all of the project's. */
export function scanRUsage(project: Project): RUsage {
  const { scan, paths = new Set() } = project
  const read = (path: string) => withoutComments(readAdmittedStart(project, path))
  const unreached = new Set([...paths].filter((path) => R_SOURCE.test(path)).slice(0, MAX_SCANNED_FILES))
  const own = [...scan.commands, ...scan.sources.map(({ text }) => withoutComments(text))]
  // R reads its profile unasked. The loop also visits the texts that it appends.
  const reached = ['.Rprofile', ...own]
  for (const text of reached) {
    const names = text.match(/\.(r|rmd|qmd|rnw|rprofile)\b/i) ? [...unreached] : []
    for (const path of names.filter((one) => text.includes(basename(one)))) {
      unreached.delete(path)
      reached.push(read(path))
    }
  }
  const isOpenEnded =
    scan.sources.some(({ path, isShell }) => !isShell && !R_SOURCE.test(path)) ||
    scan.commands.some((text) => STARTS_UNNAMED_SCRIPT.test(text)) ||
    reached.some((text) => RUNS_UNNAMED_FILES.test(text))
  const texts = isOpenEnded ? [...reached, ...[...unreached].map(read)] : reached
  const possible = texts.some((text) => LOADS_INDIRECTLY.test(text))
    ? texts.flatMap(listTokens)
    : [...listMatches(texts, LOADED), ...listMatches(texts, QUOTED)]
  return { loaded: new Set(listMatches(own, LOADED)), possible: new Set(possible) }
}
