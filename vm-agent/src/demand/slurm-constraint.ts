import { MAX_CHOICES } from '@muster/clusters/autoscaler/queue-report.ts'

type Choices = readonly (readonly string[])[]

/** The part of a constraint that has been read, and the operator that joins the next part to it. */
interface Level {
  readonly choices: Choices
  readonly isOr: boolean
}

/** Anybody can submit thousands of jobs, and the head reads them all at each look. */
const MAX_TOKENS = 64
const BEGINNING: Level = { choices: [[]], isOr: false }

/**
 * Reads the `--constraint` of a job as sets of features, of which a worker needs one. Slurm reads it from left to right, with
 * no precedence but that of parentheses.
 *
 * What it asks of several machines together is read as asked of each: `a*2&b*1` needs both features in one worker, and
 * `[a|b]` the first one. So no machines are started that would not run the job. One that is too long to be read fits no worker.
 *
 * @param machines - of the job
 */
export function decodeSlurmConstraint(text: string, machines: number): string[][] {
  const outer: Level[] = []
  let level = BEGINNING
  const join = (part: Choices) => {
    const { choices, isOr } = level
    const all = isOr ? [...choices, ...part] : choices.flatMap((one) => part.map((other) => [...one, ...other]))
    level = { choices: all.slice(0, MAX_CHOICES), isOr: false }
  }
  const tokens = text.replaceAll(/\*\d+/g, '').match(/[()[\]|]|[^()[\]|&,]+/g) ?? []
  if (tokens.length > MAX_TOKENS) return []
  for (const token of tokens) {
    if (token === '|') level = { ...level, isOr: true }
    else if (token === '(' || token === '[') {
      outer.push(level)
      level = BEGINNING
    } else if (token === ')' || token === ']') {
      const { choices } = level
      level = outer.pop() ?? BEGINNING
      join(token === ']' && machines > 1 ? choices.slice(0, 1) : choices)
    } else join([[token]])
  }
  return level.choices.map((features) => [...new Set(features)])
}
