import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { ComputerDeps } from '../deps.ts'

/** Something that a job would lack without the user's yes. */
export interface Lack {
  /** As she would type it: a path, or the name of a variable. */
  readonly name: string
  readonly reason: string
  /** The options that answer yes. Undefined if `advice` names another way. */
  readonly yes: string | undefined
  /** The options that answer no. Undefined if the job cannot start without it. */
  readonly no: string | undefined
  /** What a yes does instead of sending it, such as "run at another path". */
  readonly waiver?: string
  /** A further sentence for the next step, such as another way to send it. */
  readonly advice?: string | undefined
  /** Acts on her answer and remembers it, so that planning the job again does not repeat the question. */
  decide(isYes: boolean): Promise<void>
}

/** A longer name would push the other rows' reasons off the screen. */
const MAX_NAME_COLUMNS = 32

/** Returns the options that answer a question about `name`. */
export function optionsFor(yes: string, name: string): Readonly<Record<'name' | 'yes' | 'no', string>> {
  const value = quoteForDisplay(name.replace(/^-/, './-'))
  return { name, yes: `${yes} ${value}`, no: `--without ${value}` }
}

/**
 * Gets an answer to each question, with one prompt. The default is no, and `--yes` is no answer.
 *
 * @throws {CliError} not-interactive; declined - the job cannot start without one of them
 */
export async function settle(deps: ComputerDeps, host: string, open: readonly Lack[]): Promise<void> {
  const { terminal } = deps
  const lacks = [...Map.groupBy(open, ({ name, yes }) => `${name} ${yes}`).values()].flatMap(
    (same) => same.find(({ no }) => no === undefined) ?? same.slice(0, 1),
  )
  const advice = [...new Set(lacks.flatMap((one) => one.advice ?? []))]
  if (!terminal.isInteractive) throw explainStop(lacks, advice)

  const exposure = lacks.every(({ waiver }) => waiver) ? '' : ` The administrators of ${host} can read what you send.`
  const heading = `The job would lack ${lacks.length === 1 ? 'this' : 'these'}.${exposure}`
  terminal.report([heading, ...formatRows(lacks), ...advice].map(printable).join('\n'), {})
  const chosen = await promptForNumbers(deps, lacks)
  const isRefused = ({ no }: Lack, at: number) => no === undefined && !chosen.has(at + 1)
  for (const [at, one] of lacks.entries()) if (!isRefused(one, at)) await one.decide(chosen.has(at + 1))
  const refused = lacks.filter(isRefused)
  if (refused.length > 0) {
    throw new CliError('declined', printable(`No job was started, because it needs ${refused[0]?.name}`), {
      hint: refused[0]?.advice ?? 'Run the command again to change your answer.',
    })
  }
  const [first] = lacks.filter(({ name, yes, no }) => yes?.endsWith(name) && no !== undefined)
  if (first !== undefined)
    terminal.note(`Remembered for this project on ${host}. To change an answer, add ${first.yes} or ${first.no}.`)
}

function explainStop(lacks: readonly Lack[], advice: readonly string[]): CliError {
  const items = lacks.map(({ name, reason }) => `${name} (${reason})`)
  const sent = lacks.filter(({ waiver }) => waiver === undefined)
  const [yes, no] = [sent.flatMap((one) => one.yes ?? []), sent.flatMap((one) => one.no ?? [])]
  const hints = [
    ...(yes.length > 0 ? [`To give the job ${sent.length === 1 ? 'that' : 'those'}, add "${yes.join(' ')}".`] : []),
    ...(no.length > 0 ? [`To go without, add "${no.join(' ')}".`] : []),
    ...lacks.flatMap((one) => (one.waiver === undefined ? [] : `To ${one.waiver}, add "${one.yes}".`)),
    'Each answer is remembered.',
    ...advice,
  ]
  return new CliError('not-interactive', printable(`The job would lack ${items.join(', ')}`), {
    hint: printable(hints.join(' ')),
  })
}

function formatRows(lacks: readonly Lack[]): readonly string[] {
  const width = Math.max(0, ...lacks.map(({ name }) => name.length).filter((length) => length <= MAX_NAME_COLUMNS))
  const digits = String(lacks.length).length
  return lacks.map(({ name, reason, no, waiver }, at) => {
    const number = lacks.length === 1 ? '' : `${String(at + 1).padStart(digits)}  `
    const effect = waiver === undefined ? 'the job needs it' : `yes means: ${waiver}`
    return `  ${number}${name.padEnd(width)}  ${reason}${no === undefined ? `; ${effect}` : ''}`
  })
}

async function promptForNumbers({ terminal, signal }: ComputerDeps, lacks: readonly Lack[]) {
  const count = lacks.length
  const [one, all] = lacks.some(({ waiver }) => waiver)
    ? ['Run without it?', 'Yes to all? For some']
    : ['Send it?', 'Send all? To send some']
  const prompt = count === 1 ? `${one} [y/N] ` : `${all}, type their numbers, as in "1 2". [y/N] `
  for (;;) {
    const chosen = parseChoice(await terminal.prompt(prompt, signal), count)
    if (chosen !== undefined) return chosen
    terminal.report(count === 1 ? 'Type y or n.' : `Type y, n, or numbers from 1 to ${count}, as in 1-${count}.`, {})
  }
}

/** Reads a reply such as `y`, `1 3` or `1,4-6`. Undefined if any part of it is not understood. */
export function parseChoice(reply: string, count: number): ReadonlySet<number> | undefined {
  const text = reply.trim().toLowerCase()
  if (/^(no?|none)?$/.test(text)) return new Set()
  const chosen = new Set<number>()
  for (const part of /^(y|yes|all)$/.test(text) ? [`1-${count}`] : text.split(/[\s,]+/)) {
    const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(part) ?? []
    if (!(Number(first) >= 1 && Number(first) <= Number(last) && Number(last) <= count)) return undefined
    for (let number = Number(first); number <= Number(last); number += 1) chosen.add(number)
  }
  return chosen
}
