import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { keyProblem } from '@muster/clusters/definition/validate-users.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { withUser } from '@muster/clusters/planning/plan-users.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { MAX_USERS } from '@muster/protocol/wire/clusters/users.ts'
import { CliError } from '../cli-error.ts'

/** Maximum size of a class list. */
export const MAX_LIST_BYTES = 2 ** 20
/** Headings of the column with the user names, best first. */
const NAME_HEADINGS = [/user ?name|login|net ?id|^user$|^account$/i, /e-?mail/i, /^name$/i]
const KEY_START = /(?:ssh|ecdsa|sk)-\S+ +AAAA/
const HINT = 'Nothing was changed. Each line needs a user name and a public key, as in: emmy,ssh-ed25519 AAAA…'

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
export function parseClassList(bytes: Uint8Array, file: string): readonly Person[] {
  const refuse = (problem: string, mistakes: readonly string[] = []) =>
    new CliError('bad-file', `${file} ${problem}`, { hint: HINT, details: { mistakes } })
  if (bytes.length > MAX_LIST_BYTES) throw refuse('is larger than 1 MiB')
  const text = new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : 'utf-8').decode(bytes)
  if (text.includes('\0')) throw refuse('is not text: export it as CSV')
  const rows = splitRows(text.replaceAll(/\r\n?/g, '\n'))
  const first = rows[0]?.cells ?? []
  const hasHeader = first.some((cell) => /key\b|keys\b/i.test(cell)) && !first.some((cell) => KEY_START.test(cell))
  const headings = hasHeader ? first : []
  const column = NAME_HEADINGS.map((one) => headings.findIndex((cell) => one.test(cell))).find((at) => at >= 0) ?? 0
  const people = rows.slice(Number(hasHeader)).map(({ line, cells }) => ({
    line,
    name: (cells[column] ?? '').toLowerCase().replace(/@.*/, ''),
    keys: cells
      .filter((cell) => KEY_START.test(cell) || cell.includes('PRIVATE'))
      .flatMap((cell) => cell.split(/\n\s*/)),
  }))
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

/** The first line decides the separator. A quoted cell may have separators and line breaks. @see RFC 4180 */
function splitRows(text: string): readonly Row[] {
  const [start = ''] = (/^[^#\n].*/m.exec(text)?.[0] ?? '').replaceAll(/"[^"]*"/g, '').split(KEY_START)
  const separator = ['\t', ';', ','].find((one) => start.includes(one))
  const ends = `${separator ?? ''}\n`
  const cell = new RegExp(`(?: ?"((?:[^"]|"")*)"|([^${ends}]*))([${ends}])`, 'gy')
  const rows: Row[] = []
  let [line, row] = [1, { line: 1, cells: [] as string[] }]
  for (const [whole, quoted, plain = '', end] of `${text}\n`.matchAll(cell)) {
    const value = (quoted?.replaceAll('""', '"') ?? plain).trim()
    row.cells.push(...(separator === undefined ? value.split(/\s+(.*)/, 2) : [value]))
    line += whole.split('\n').length - 1
    if (end !== '\n') continue
    if (/^[^#]/.test(row.cells.join(''))) rows.push(row)
    row = { line, cells: [] }
  }
  return rows
}
