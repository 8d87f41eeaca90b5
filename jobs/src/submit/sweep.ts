import { existsSync, globSync, statSync } from 'node:fs'
import { basename, parse, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { decodeText, TextError } from '@muster/protocol/encoding/text.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks } from '@muster/runtime/workstation/inspect-file.ts'
import { type Static, Type } from 'typebox'
import { type Admitted, readAdmitted } from '../laptop/gate.ts'

/** One command for many values. */
export const Sweep = Type.Object({
  tasks: Type.Array(
    Type.Object({
      /** Its number, which is also its `SLURM_ARRAY_TASK_ID`. */
      index: Type.Integer(),
      /** Unique, and safe as the name of a folder. */
      name: Type.String(),
      /** What `{}` stands for. */
      value: Type.String(),
    }),
  ),
  /** How many tasks may run at once. */
  limit: Type.Optional(Type.Integer()),
})
export type Sweep = Static<typeof Sweep>

/** The options that make a sweep. They exclude each other. */
export interface SweepFlags {
  readonly each?: readonly string[]
  readonly values?: string
  readonly valuesFrom?: string
  readonly array?: string | undefined
}

const MAX_TASKS = 100_000
const MAX_LIST_BYTES = 32e6
const MAX_NAME_CHARS = 60

/**
 * Lists a sweep's tasks. Returns undefined for a single job.
 *
 * @param start - the working folder, and the file that --values-from may read
 * @param pathInJob - maps an absolute path to where the job finds it; undefined if it is not copied
 * @throws {CliError} usage, bad-file
 */
export function planSweep(
  { each, values, valuesFrom, array }: SweepFlags,
  start: Admitted,
  pathInJob: (path: string) => string | undefined,
): Sweep | undefined {
  if (each !== undefined) {
    const paths = [...new Set(each.flatMap((pattern) => expand(pattern, start.folder, pathInJob)))]
    const stems = paths.map((path) => parse(path).name)
    // A command would take such a name for an option.
    const safe = paths.map((path) => path.replace(/^-/, './-'))
    return sweepOf(safe, new Set(stems).size === paths.length ? stems : paths)
  }
  const list = valuesFrom === undefined ? values?.split(',') : readLines(start, valuesFrom)
  if (list !== undefined) return sweepOf(list.filter((value) => value.trim() !== ''))
  return array === undefined ? undefined : parseArray(array)
}

function expand(pattern: string, cwd: string, pathInJob: (path: string) => string | undefined): readonly string[] {
  // The shell may have expanded the pattern already, to a name with brackets.
  const matches = existsSync(resolve(cwd, pattern)) ? [pattern] : globSync(pattern, { cwd })
  if (matches.length === 0) {
    throw new CliError('usage', `No file matches ${printable(pattern)}`, {
      hint: '--each matches files on this computer. For other values, use --values or --values-from.',
    })
  }
  return matches.toSorted(new Intl.Collator('en', { numeric: true }).compare).map((match) => {
    const path = pathInJob(resolve(cwd, match))
    if (path !== undefined) return path
    throw new CliError('usage', `${printable(match)} matches --each, but is not copied to the cluster`, {
      hint: 'Add its folder with --data, or use a pattern that leaves it out.',
    })
  })
}

function readLines(start: Admitted, name: string): readonly string[] {
  const file = resolve(start.folder, name)
  try {
    if (statSync(file).size > MAX_LIST_BYTES) throw new Error('it is too large')
    const bytes = readAdmitted(start, name)
    if (bytes === undefined) throw new Error(`it leads to ${followLinks(file)}, which is not among the uploaded files`)
    const lines = decodeText(bytes, printable(name)).split('\n')
    return lines.map((line) => line.trimEnd())
  } catch (cause) {
    if (cause instanceof TextError) throw cause
    const hint =
      '--values-from needs a text file with one value on each line. Name the file itself, and not a link to it. A credential also needs --copy-secret.'
    throw new CliError('bad-file', printable(`Cannot read ${file}: ${messageOf(cause)}`), { cause, hint })
  }
}

function checkCount(count: number): void {
  if (count === 0) throw new CliError('usage', 'The sweep has no values', { hint: 'List at least one.' })
  if (count > MAX_TASKS)
    throw new CliError('usage', `A sweep can have at most ${MAX_TASKS} tasks`, { hint: 'Give each task more work.' })
}

function sweepOf(values: readonly string[], labels = values): Sweep {
  checkCount(values.length)
  const used = new Set<string>()
  const tasks = values.map((value, at) => {
    const plain = (labels[at] ?? '').normalize('NFC')
    // NAME.log is the task's log, and a hidden name would need the user's yes.
    const safe = [...plain.replaceAll(/[^\p{L}\p{M}\p{N}_.=-]+|\.(?=(log)?$)/giu, '_')].slice(-MAX_NAME_CHARS).join('')
    let name = safe.replace(/^(?=[.-]|$)/, '_')
    while (used.has(name.toLowerCase())) name = `${name}-${at + 1}`
    used.add(name.toLowerCase())
    return { index: at + 1, name, value }
  })
  return { tasks }
}

function parseArray(text: string): Sweep {
  const [, ranges = '', limit] = /^\[?([\d,:-]+)\]?(?:%([1-9]\d{0,5}))?$/.exec(text) ?? []
  const indexes = new Set<number>()
  for (const range of ranges.split(',')) {
    const [, first, last = first, step = 1] = /^(\d{1,7})(?:-(\d{1,7})(?::([1-9]\d{0,6}))?)?$/.exec(range) ?? []
    if (!(Number(first) <= Number(last))) {
      throw new CliError('usage', `"${printable(text)}" is not a range of tasks`, {
        hint: 'Use 1-500, 0-100:10 for every tenth, 1,5,7, or 1-500%20 for at most 20 at once.',
      })
    }
    for (let index = Number(first); index <= Number(last); index += Number(step)) checkCount(indexes.add(index).size)
  }
  // As in a shell's {001..100}, because such numbers are parts of file names.
  const width = /^0\d+/.exec(ranges)?.[0].length ?? 0
  const tasks = [...indexes]
    .toSorted((left, right) => left - right)
    .map((index) => ({ index, name: String(index), value: String(index).padStart(width, '0') }))
  return { tasks, ...(limit !== undefined && { limit: Number(limit) }) }
}

/** Makes `{}` in the script of `sh -c` refer to the task's variable, so that the shell never parses a value. */
export function protectValues(argv: readonly string[], { tasks }: Sweep): readonly string[] {
  // Plain values need no quotes, which dash would refuse in arithmetic.
  if (tasks.every(({ value }) => /^[\w./+=:-]+$/.test(value))) return argv
  const shell = argv.findIndex((arg) => /^(ba|da|k|z)?sh$/.test(basename(arg)))
  const option = argv.findIndex((arg, at) => shell >= 0 && at > shell && /^-[a-z]*c[a-z]*$/.test(arg))
  return argv.map((arg, at) => (option >= 0 && at === option + 1 ? referToValue(arg) : arg))
}

function referToValue(script: string): string {
  const variable = `\${MUSTER_VALUE}`
  /** The characters that close the open quotes and subshells. */
  const closers: string[] = []
  return script.replaceAll(/\{\}|\\[^{]|\$\(|["'()`]/g, (token) => {
    const closer = closers.at(-1)
    if (token === '{}') return { '"': variable, "'": `'"${variable}"'` }[closer ?? ''] ?? `"${variable}"`
    if (token === closer || (closer === "'" && token === "\\'")) closers.pop()
    else if (closer !== "'" && (closer === '"' ? /^(\$\(|`)$/ : /^[^\\)]/).test(token))
      closers.push(token.endsWith('(') ? ')' : token)
    return token
  })
}
