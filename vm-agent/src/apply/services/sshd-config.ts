import { childOf, nameOf, parentOf, type TreeReader } from '../filesystem/entry.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { resolveInRoot } from '../filesystem/resolve-in-root.ts'
import { unlessUnreadable } from '../openings/opening.ts'

const FOLDER = '/etc/ssh'
const MAX_INCLUDE_DEPTH = 3
/** Captures a keyword and its value, without a comment. */
const LINE = /^[ \t]*(\w+)[ \t=]+((?:"[^"\n]*"|'[^'\n]*'|[^#\n])*)/gm
/** sshd's main file. */
export const SSHD_CONFIG = `${FOLDER}/sshd_config`

/** A line of sshd's configuration. */
export interface SshdSetting {
  readonly path: string
  /** As it is written. sshd ignores its case. */
  readonly keyword: string
  readonly value: string
  /** The criteria of its `Match` block, such as `Group sftp`; undefined if it holds for every connection. */
  readonly condition?: string | undefined
}

/**
 * Returns the settings in the order in which sshd reads them; undefined if it has no configuration.
 * `sshd -T` is no alternative, because it cannot see the files of a dry run. @see sshd_config(5)
 * @param ignored - text to leave out of every file
 */
export function readSshdSettings(tree: TreeReader, ignored?: RegExp): Promise<readonly SshdSetting[] | undefined> {
  async function read(path: string, depth: number, outer?: string): Promise<SshdSetting[] | undefined> {
    const text = await readOptionalText(tree, path)
    if (text === undefined) return undefined
    const settings: SshdSetting[] = []
    for (const setting of parseSshdSettings(path, ignored === undefined ? text : text.replace(ignored, ''), outer)) {
      const { condition } = setting
      settings.push(setting)
      for (const pattern of depth === 0 ? [] : argumentsOf([setting], 'include', condition))
        for (const file of await expand(tree, pattern))
          settings.push(...((await read(file, depth - 1, condition)) ?? []))
    }
    return settings
  }
  return unlessUnreadable(() => read(SSHD_CONFIG, MAX_INCLUDE_DEPTH))
}

/** Parses one file. @param outer - the condition of the `Match` block that includes it */
export function parseSshdSettings(path: string, text: string, outer?: string): readonly SshdSetting[] {
  const settings: SshdSetting[] = []
  let condition = outer
  for (const [, keyword = '', rest = ''] of text.matchAll(LINE)) {
    const value = rest.trim()
    if (/^match$/i.test(keyword)) condition = /^all$/i.test(value) ? outer : `${outer ?? ''} ${value}`.trim()
    else settings.push({ path, keyword, value, condition })
  }
  return settings
}

/** Returns the lines with a keyword, outside `Match` blocks or in the given one. For most, sshd uses only the first. */
export function settingsFor(
  settings: readonly SshdSetting[],
  keyword: string,
  condition?: string,
): readonly SshdSetting[] {
  return settings.filter((one) => one.keyword.toLowerCase() === keyword.toLowerCase() && one.condition === condition)
}

/** Returns the settings of a connection that meets these conditions. Their blocks override the general settings. */
export function settingsUnder(settings: readonly SshdSetting[], conditions: readonly string[]): readonly SshdSetting[] {
  const matched = settings
    .filter(({ condition }) => condition !== undefined && conditions.includes(condition))
    .map((one) => ({ ...one, condition: undefined }))
  const isGeneral = (one: SshdSetting) => one.condition === undefined && settingsFor(matched, one.keyword).length === 0
  return [...matched, ...settings.filter(isGeneral)]
}

/** Whether an account meets the criteria of a `Match` block; undefined if that depends on the connection. */
export function meetsCondition(condition: string, user: string, groups: readonly string[]): boolean | undefined {
  const results = [...condition.replaceAll('"', '').matchAll(/([\w-]+)[\s=]*(\S*)/g)].map(
    ([, criterion = '', list = '']) => {
      if (!/^(?:user|group)$/i.test(criterion)) return undefined
      const names = /^user$/i.test(criterion) ? [user] : groups
      const hits = list
        .split(',')
        .filter((pattern) => names.some((name) => matchesPattern(name, pattern.replace(/^!/, ''))))
      return hits.length > 0 && !hits.some((pattern) => pattern.startsWith('!'))
    },
  )
  if (results.includes(false)) return false
  return results.includes(undefined) ? undefined : true
}

/** Returns the arguments of all lines with a keyword, without quotes. */
export function argumentsOf(settings: readonly SshdSetting[], keyword: string, condition?: string): readonly string[] {
  return settingsFor(settings, keyword, condition).flatMap(({ value }) => value.match(/[^\s"]+/g) ?? [])
}

/** Whether a name matches a pattern with `*` and `?`. */
export function matchesPattern(name: string, pattern: string): boolean {
  const escaped = pattern.replace(/[^\w*?]/g, '\\$&')
  return new RegExp(`^${escaped.replaceAll('?', '.').replace(/\*+/g, '.*')}$`).test(name)
}

async function expand(tree: TreeReader, pattern: string): Promise<readonly string[]> {
  const path = pattern.startsWith('/') ? pattern : `${FOLDER}/${pattern}`
  const folder = await resolveInRoot(tree, parentOf(path))
  return (await tree.names(folder))
    .filter((one) => matchesPattern(one, nameOf(path)))
    .map((one) => childOf(folder, one))
}
