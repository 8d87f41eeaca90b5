import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { keyProblem } from '@muster/clusters/definition/validate-users.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { withUser } from '@muster/clusters/planning/plan-users.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { MAX_USERS } from '@muster/protocol/wire/clusters/users.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { CsvError, parse } from 'csv-parse/sync'

/** Maximum size of a class list. */
export const MAX_LIST_BYTES = 2 ** 20
/** Headings of the column with the user names, best first. */
const NAME_HEADINGS = [
  /^(user|account)$|user[ _-]?name|net[ _]?id|^(sis )?login([ _]?(id|name))?$|(benutzer|anmelde)name/i,
  /^[^@]*\b(e-?)?mail[^@]*$/i,
  /^name$/i,
]
const KEY_START = /(?:ssh|ecdsa|sk)-\S{1,40} +AAAA/
/** Moodle exports the lines of a response as one. */
const BETWEEN_KEYS = new RegExp(`\\n| (?=${KEY_START.source})`)
/** Comments, Excel's note of the separator, and a row that Canvas adds. `#N/A` and a column named `#` are no comments. */
const IGNORED_LINES = /^(#(?![,;\t]|N\/A|[A-Z]+[!?]).*|sep=.|"? *Points Possible.*)$/gm
const HINT =
  'Nothing was changed. Use lines such as "emmy,ssh-ed25519 AAAA…", or a column named "username" and one of public keys.'

/** A person to add. */
export interface Person {
  readonly name: string
  readonly keys: string[]
}

interface Row {
  readonly line: number
  readonly cells: readonly string[]
}

/** Parses a spreadsheet's export, or lines of `NAME KEY`. @throws {CliError} bad-file, with all mistakes */
export function parseClassList(text: string, file: string): readonly Person[] {
  const refuse = (problem: string, mistakes: readonly string[] = []) =>
    new CliError('bad-file', `${file} ${problem}`, { hint: HINT, details: { mistakes } })
  const lines = text.replaceAll('\u00a0', ' ').replaceAll(IGNORED_LINES, '')
  const rows = splitRows(lines, (line) => refuse(`has a quote that is never closed, in the row at line ${line}`))
  const { start, column } = findNames(rows)
  const listed = rows.slice(start).map(({ line, cells }) => ({
    line,
    name: (cells[column] ?? '').toLowerCase().replace(/@.*/, ''),
    keys: cells.filter(isKey).flatMap((cell) => cell.split(BETWEEN_KEYS).flatMap((key) => key.trim() || [])),
  }))
  // Somebody may have submitted a form twice.
  const people = [...new Map(listed.map((one) => [`${one.name} ${one.keys}`, one])).values()]
  if (people.length === 0 || people.length > MAX_USERS) throw refuse(`must list between 1 and ${MAX_USERS} people`)
  const firstLines = new Map<string, number>()
  const problems = people.flatMap(({ line, name, keys }) => {
    const duplicates = [name, ...keys.map(keyFingerprint)].flatMap((value, at) => {
      const earlier = firstLines.get(value) ?? line
      firstLines.set(value, earlier)
      return earlier === line ? [] : `Line ${earlier} has the same ${at === 0 ? 'name' : 'key'}`
    })
    return [...problemsOf({ name, keys }), ...duplicates].map((problem) => `${file}:${line}: ${problem}`)
  })
  if (problems.length > 0) throw refuse(`has ${formatCount(problems.length, 'mistake')}`, problems)
  return people.map(({ name, keys }) => ({ name, keys }))
}

function isKey(cell: string): boolean {
  return KEY_START.test(cell) || cell.includes('PRIVATE KEY')
}

/** Finds the first row of people, and the column of their names. Without a header, it is the first that has no key. */
function findNames(rows: readonly Row[]): { start: number; column: number } {
  const firstKey = rows.findIndex(({ cells }) => cells.some(isKey))
  // The heading of the keys can be a question with any words.
  const hasNoKey = (column: number) => !isKey(rows[firstKey]?.cells[column] ?? '')
  const above = rows.slice(0, firstKey < 0 ? 1 : firstKey)
  for (const heading of NAME_HEADINGS)
    for (const [at, { cells }] of above.entries()) {
      const column = cells.findIndex((cell, index) => heading.test(cell.slice(0, 200)) && hasNoKey(index))
      if (column >= 0 && cells.filter(Boolean).length > 1) return { start: at + 1, column }
    }
  const hasHeader = above[0]?.cells.some((cell, index) => /keys?\b/i.test(cell) && !hasNoKey(index))
  return { start: hasHeader ? 1 : 0, column: hasNoKey(0) ? 0 : 1 }
}

/** The messages quote no cell, because somebody may have pasted a private key. */
function problemsOf({ name, keys }: Person): readonly string[] {
  const problems =
    keys.length === 0 ? ['There is no OpenSSH public key'] : keys.flatMap((key) => keyProblem(key)?.message ?? [])
  try {
    withUser(undefined, { name, keys: problems.length === 0 ? keys : [] })
    return problems.slice(0, 1)
  } catch (error) {
    if (!(error instanceof DeployError)) throw error
    return [error.message, ...problems.slice(0, 1)]
  }
}

/** The first line decides the separator. Without one, a line is a name, spaces and a key. */
function splitRows(text: string, unclosedQuote: (line: number) => Error): readonly Row[] {
  const [start = ''] = (/\S.*/.exec(text)?.[0] ?? '').replaceAll(/"[^"]*"/g, '').split(KEY_START)
  const separator = ['\t', ';', ','].find((one) => start.includes(one))
  const rows: Row[] = []
  let line = 1
  const addRow = (record: string[], { lines }: { readonly lines: number }) => {
    const values = record.map((cell) => cell.trim())
    const cells = separator === undefined ? values.flatMap((value) => value.split(/\s+(.*)/, 2)) : values
    if (cells.some(Boolean)) rows.push({ line, cells })
    line = lines + 1
    return null
  }
  try {
    // Text has no NUL, so that delimiter leaves each line whole.
    const delimiter = separator ?? '\0'
    parse(text, { delimiter, ltrim: true, relax_quotes: true, relax_column_count: true, on_record: addRow })
  } catch (error) {
    // Its own message may quote a cell.
    throw error instanceof CsvError ? unclosedQuote(line) : error
  }
  return rows
}
