import { printable } from '@muster/protocol/encoding/printable.ts'
import { SHARDS_PER_GPU } from '@muster/protocol/wire/clusters/gpus.ts'
import type { BatchRequest, BatchSystem, Directives } from './batch-system.ts'
import { requireWholeGpus } from './resources.ts'

/** Slurm. Its options are those of `sbatch`. */
export const slurm: BatchSystem = {
  name: 'Slurm',
  statusCommand: 'sinfo',
  submitOptions(request, directives) {
    requireWholeGpus("another site's Slurm", request)
    return submitOptions(request, directives)
  },
  explainRejection,
}

/** The Slurm of a Muster cluster. Only there is it known how many shards make a GPU. */
export const managedSlurm: BatchSystem = {
  ...slurm,
  submitOptions,
  explainRejection(message, choices, sizeHint) {
    const { reason, hint } = explainRejection(message, choices, sizeHint)
    const lacksShards = reason.includes('Invalid generic resource')
    return { reason, hint: lacksShards ? 'To share a GPU, an admin must upgrade the cluster with "muster up".' : hint }
  },
}

/** @see sbatch(1) */
const SHORT_OPTIONS = new Map(
  `A:account a:array B:extra-node-info b:begin C:constraint c:cpus-per-task D:chdir d:dependency e:error F:nodefile G:gpus
  H:hold i:input J:job-name k:no-kill L:licenses M:clusters m:distribution N:nodes n:ntasks O:overcommit o:output p:partition
  Q:quiet q:qos S:core-spec s:oversubscribe t:time v:verbose W:wait w:nodelist x:exclude`
    .split(/\s+/)
    .map((pair) => [pair.slice(0, 1), pair.slice(2)]),
)
/** With these, Muster could not follow the job, or it would run outside its folder. */
const IGNORED = /^(chdir|workdir|input|open-mode|quiet|test-only|verbose|wait|wrap|help|usage|version)$/

/** Returns the text of a script's `#SBATCH` lines. sbatch ignores the `late` ones, which follow its first command. */
export function splitDirectives(script: string): Readonly<Record<'applied' | 'late', readonly string[]>> {
  const lines = script.split(/\r?\n/)
  const command = lines.findIndex((line) => !/^\s*(#|$)/.test(line))
  const end = command < 0 ? lines.length : command
  const select = (part: readonly string[]) => part.flatMap((line) => /^#SBATCH\s(.*)/.exec(line)?.[1] ?? [])
  return { applied: select(lines.slice(0, end)), late: select(lines.slice(end)) }
}

/** Reads the `#SBATCH` lines that precede a script's first command, as sbatch does. @param given - the values of --sbatch, which override them */
export function readDirectives(script: string, given: readonly string[] = []): Directives {
  const options = new Map<string, string | undefined>()
  const ignored: string[] = []
  for (const line of [...splitDirectives(script).applied, ...given.map((text) => text.replace(/^(?=\w)/, '--'))]) {
    const tokens = splitLine(line)
    for (let token = tokens.shift(); token !== undefined; token = tokens.shift()) {
      const [, long, assigned, short = '', attached] = /^(?:--([\w-]+)(?:=(.*))?|-(\w)(.+)?)$/.exec(token) ?? []
      const name = long ?? SHORT_OPTIONS.get(short)
      const value = assigned ?? attached ?? (tokens[0]?.startsWith('-') ? undefined : tokens.shift())
      if (name === undefined || IGNORED.test(name)) ignored.push(printable(token))
      else options.set(name, value)
    }
  }
  // sbatch also accepts abbreviations, and --out and --err are common.
  const [array, outputFile, errorFile] = ['array', 'output', 'error'].map((full) => {
    const [name = '', value] = [...options].find(([one]) => one.length > 2 && full.startsWith(one)) ?? []
    options.delete(name)
    return value
  })
  return { options, array, outputFile, errorFile, ignored }
}

function splitLine(line: string): string[] {
  const tokens = line.match(/#.*|(?:"[^"]*"|'[^']*'|[^\s"'#])+/g) ?? []
  return tokens.filter((token) => !token.startsWith('#')).map((token) => token.replaceAll(/(["'])(.*?)\1/g, '$2'))
}

/** Returns the options of `sbatch`. As with sbatch, the request overrides the directives. */
function submitOptions(request: BatchRequest, directives: Directives): readonly string[] {
  const { name, cpus, memory, gpus, time, nodes, account, partition } = request
  const options = new Map([['job-name', name], ...directives.options])
  const set = (option: string, value: string | number | undefined, ...alternatives: readonly string[]) => {
    if (value === undefined) return
    for (const other of alternatives) options.delete(other)
    options.set(option, String(value))
  }
  set('nodes', nodes)
  if (nodes === undefined) set('cpus-per-task', cpus, 'cpus-per-gpu')
  else set('ntasks-per-node', cpus, 'ntasks', 'cpus-per-task')
  set('mem', memory && `${memory}M`, 'mem-per-cpu', 'mem-per-gpu')
  set('gres', gpus && formatGres(gpus), 'gpus', 'gpus-per-node', 'gpus-per-task')
  for (const [option, value] of Object.entries({ time, account, partition })) set(option, value)
  if (request.isInteractive === true) options.set('no-requeue', undefined)
  return Array.from(options, ([option, value]) => (value === undefined ? `--${option}` : `--${option}=${value}`))
}

/** @param gpus - the value of --gpus */
function formatGres(gpus: string): string {
  const [count, ...model] = gpus.split(':').toReversed()
  if (Number(count) >= 1) return `gpu:${gpus}`
  return ['shard', ...model, Math.ceil(Number(count) * SHARDS_PER_GPU - 1e-6)].join(':')
}

function explainRejection(message: string, choices: ReadonlyMap<string, string>, sizeHint: string | undefined) {
  const reason = printable(
    message
      .replaceAll(/sbatch: (error: )?|Batch job submission failed: |(?<=\S sbatch: .*)Unspecified error/g, '')
      .trim(),
  )
  const listChoices = (kind: string) =>
    printable(choices.get(kind)?.slice(0, 500) ?? '')
      .replaceAll(' ', ', ')
      .replace(/^(?=.)/, ': ')
  const choose = (option: string) => `Choose one with --${option}${listChoices(`${option}s`)}.`
  const hints: readonly (readonly [RegExp, string | undefined])[] = [
    [/job array/i, 'This cluster does not allow this job array. Use fewer tasks, or loop over the values in one job.'],
    [/queue is full/, 'Try again when jobs have ended. An administrator can see whose they are with "squeue".'],
    [/(Max|Grp)Submit/, 'You may not queue any more jobs here. Wait for others to end.'],
    [/\baccount\b/i, choose('account')],
    [/time limit/i, 'Set a --time that you may have in this partition.'],
    [/(invalid|no|this) partition/i, choose('partition')],
    [/\bqos\b(?! policy)/i, `Choose one with --sbatch=--qos=NAME${listChoices('qos')}.`],
    [
      /option|constraint|feature|(^|\s)--[a-z]/i,
      "Check --sbatch and the script's #SBATCH lines. --sbatch passes any option that this site requires.",
    ],
    [
      /configuration|specification|CPU count/,
      sizeHint ?? `Request less, or use another partition. ${choose('partition')}`,
    ],
  ]
  return { reason, hint: hints.find(([pattern]) => pattern.test(reason))?.[1] }
}

/**
 * Names the options of a job that only Slurm has. A script's directives are not translated, because it would still rely
 * on Slurm's variables and on srun.
 */
export function listSlurmOptions({ nodes = 1, partition }: BatchRequest, directives: Directives): readonly string[] {
  const { options, array, outputFile: output, errorFile: error } = directives
  const given = (values: object) => Object.entries(values).flatMap(([name, value]) => (value ? name : []))
  const lines = [...options.keys(), ...given({ array, output, error })].map((name) => `#SBATCH --${name}`)
  return [...given({ '--nodes': nodes > 1, '--partition': partition }), ...lines]
}
