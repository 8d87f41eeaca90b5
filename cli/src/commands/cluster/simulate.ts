import { quantileOf } from '@muster/clusters/autoscaler/boot-timeout.ts'
import { formatBudget } from '@muster/clusters/costs/budget.ts'
import { type JobTrace, parseJobTrace } from '@muster/clusters/simulation/parse-job-trace.ts'
import {
  type ClusterSimulation,
  type SimulationSample,
  simulateCluster,
} from '@muster/clusters/simulation/run-simulation.ts'
import { unsimulatedKeys } from '@muster/clusters/simulation/unsimulated-keys.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { CliError } from '../../cli-error.ts'
import { requireCluster } from '../../clusters/definition-file.ts'
import type { CommandHost } from '../../command-host.ts'
import { displayName } from '../../contexts/check-context.ts'
import type { CliDeps } from '../../deps.ts'
import { readBytes } from '../../files/text-file.ts'
import { describeAge } from '../../terminal/format-age.ts'
import { formatFields } from '../../terminal/table.ts'

interface SimulateFlags {
  readonly jobs: string
  readonly boot: number
}

const HELP = `
The job trace has one job per line: submit time, run time in seconds, slots and, optionally, memory (MiB, or 4G):
  sacct -a -X -P -o Submit,ElapsedRaw,AllocCPUS,ReqMem > jobs.txt
  condor_history -af QDate RemoteWallClockTime RequestCpus RequestMemory > jobs.txt
Standard Workload Format (.swf) files are also supported. Jobs can use 85% of a worker's flavor.memoryMiB.

Examples:
  muster cluster simulate analysis.yaml --jobs jobs.txt
  muster cluster simulate analysis.yaml --jobs jobs.txt --boot 600   # Assume a 10-minute boot time`

const MAX_FILE_BYTES = 16 * 1024 * 1024
/** Maximum number of overflow cloud changes to print. */
const MAX_CHANGES = 10
/** Spread of boot times, as observed on real clouds. */
const BOOT_SPREAD = 0.4
const DEFAULT_BOOT_SECONDS = 240

/** `muster cluster simulate` */
export function addClusterSimulate(parent: Command, host: CommandHost): void {
  const command = parent
    .command('simulate')
    .description('Replay past jobs to estimate worker counts, wait times and idle time')
    .argument('<file>', 'Cluster definition in YAML or JSON ("-" for standard input)')
    .requiredOption('--jobs <file>', 'Job trace from your batch system')
    .option('--boot <seconds>', 'Time until a new machine accepts jobs', bootSeconds, DEFAULT_BOOT_SECONDS)
    .addHelpText('after', HELP)
  command.action((file: string, flags: SimulateFlags) => host.run(command, (deps) => simulate(deps, file, flags)))
}

async function simulate(deps: CliDeps, file: string, { jobs: jobsFile, boot }: SimulateFlags): Promise<ExitCode> {
  const { terminal } = deps
  const definition = await requireCluster(deps, file)
  if (definition.services.every(({ kind }) => kind !== 'scalable')) {
    throw new CliError('usage', `${displayName(file)} has no scalable service to run jobs`)
  }
  if (definition.services.some(({ vacuum }) => vacuum === true)) {
    throw new CliError('usage', `${displayName(file)} has vacuum workers, which cannot be simulated`, {
      hint: 'Remove "vacuum" from the definition to simulate workers that scale with a queue.',
    })
  }
  const trace = parseJobTrace(new TextDecoder().decode(await readBytes(terminal, jobsFile, MAX_FILE_BYTES)))
  reportTraceProblems(deps, displayName(jobsFile), trace)
  warnUnknownMemory(deps, definition, trace)
  const random = createSeededRandom(1).fraction
  const boots = { medianMs: boot * 1000, spread: BOOT_SPREAD, lost: 0 }
  const simulation = simulateCluster(definition, trace.jobs, { boots, random, beganAt: trace.beganAt })
  terminal.print(textOf(deps, definition, simulation))
  const { phases, samples } = simulation
  const notApplied = unsimulatedKeys(definition)
  terminal.printJson({ ...factsOf(simulation), notApplied, leftOut: trace.leftOut, phases, samples })
  return simulation.tooLarge + simulation.unserved === 0 ? EXIT.done : EXIT.failed
}

function reportTraceProblems({ terminal }: CliDeps, file: string, { jobs, problems, leftOut }: JobTrace): void {
  for (const { line, text } of problems) terminal.warn(`${file}:${line}: ${text}`)
  for (const { lines, why } of leftOut) terminal.warn(`${file}: skipped ${formatCount(lines, 'line')}: ${why}`)
  if (jobs.length === 0) {
    throw new CliError('bad-file', `${file} contains no valid jobs`, {
      hint: 'Each line needs a submit time, a run time in seconds and a slot count. See "muster cluster simulate --help".',
    })
  }
}

/** Offline, it is unknown which flavor a cloud would choose. */
function warnUnknownMemory({ terminal }: CliDeps, { services }: ClusterDefinition, { jobs }: JobTrace): void {
  if (jobs.every(({ memoryMiB }) => memoryMiB === undefined)) return
  for (const { name, kind, flavor } of services) {
    if (kind === 'scalable' && flavor?.memoryMiB === undefined) {
      terminal.warn(`${name} has no flavor.memoryMiB, so its workers are assumed to have enough memory for any job`)
    }
  }
}

/** Computes the summary statistics: wait times, machine counts and idle share. */
function factsOf({ waits, machineMs, busyMs, overflowMs, samples, ...counts }: ClusterSimulation) {
  const sizes = samples.map(({ provisioning: coming, busy, idle }) => coming + busy + idle)
  return {
    jobs: counts.jobs,
    tooLarge: counts.tooLarge,
    unserved: counts.unserved,
    meanWaitMs: Math.round(waits.reduce((sum, wait) => sum + wait, 0) / Math.max(1, waits.length)),
    longWaitMs: Math.round(quantileOf(waits, 0.95) ?? 0),
    machinesStarted: counts.started,
    machinesNeverUsed: counts.neverUsed,
    peakMachines: sizes.reduce((max, size) => Math.max(max, size), 0),
    machineHours: Math.round((10 * machineMs) / HOUR_MS) / 10,
    overflowHours: Math.round((10 * overflowMs) / HOUR_MS) / 10,
    budgetSpentMs: counts.budgetSpentMs,
    idleShare: machineMs === 0 ? 0 : Math.round((1000 * (machineMs - busyMs)) / machineMs) / 1000,
  }
}

function textOf({ terminal }: CliDeps, definition: ClusterDefinition, simulation: ClusterSimulation): string {
  const facts = factsOf(simulation)
  const fields = formatFields(terminal, [
    ['jobs', `${facts.jobs}`],
    [
      'wait time',
      `${describeAge(facts.meanWaitMs)} on average, ${describeAge(facts.longWaitMs)} at the 95th percentile`,
    ],
    ['machines', `${facts.peakMachines} at peak, ${facts.machinesStarted} launched`],
    ['machine hours', `${facts.machineHours} (${Math.round(100 * facts.idleShare)}% idle)`],
  ])
  const { phases } = simulation
  const opened = phases
    .filter(({ state }) => state !== 'open')
    .map(({ since, why }) => `After ${formatDuration(since)}: ${why}`)
  const clouds = [
    ...opened.slice(0, MAX_CHANGES),
    ...(opened.length > MAX_CHANGES ? [`And ${opened.length - MAX_CHANGES} more changes.`] : []),
    ...(opened.length > 0 ? [`Services in overflow clouds: ${facts.overflowHours} machine hours.`] : []),
  ]
  const faults = [
    ...(facts.tooLarge === 0
      ? []
      : [`${formatCount(facts.tooLarge, 'job')} cannot run: no worker has enough slots and memory.`]),
    ...(facts.unserved === 0
      ? []
      : [
          `${formatCount(facts.unserved, 'job')} still pending a week after the last submission: there are too few machines.`,
        ]),
  ]
  const limits = limitLines(definition, simulation)
  return [
    fields,
    chartOf(simulation.samples, terminal.columns),
    clouds.join('\n'),
    limits.join('\n'),
    faults.join('\n'),
  ]
    .filter((part) => part !== '')
    .join('\n\n')
}

/** Describes the budget's effect and lists the settings that are not simulated. */
function limitLines(definition: ClusterDefinition, { budgetSpentMs }: ClusterSimulation): readonly string[] {
  const { budget } = definition
  const notApplied = unsimulatedKeys(definition).map(({ key, why }) => `Not simulated: ${key} (${why}).`)
  if (budget?.machineHours === undefined) return notApplied
  const outcome =
    budgetSpentMs === 0
      ? 'never exhausted'
      : `exhausted for ${formatDuration(budgetSpentMs)}, during which no workers were launched`
  return [`Budget: ${formatBudget(budget)}, including fixed services; it was ${outcome}.`, ...notApplied]
}

const BARS = ' ▁▂▃▄▅▆▇█'
const CHART_COLUMNS = 72
const LABEL_COLUMNS = 15

/** Draws sparklines of pending job slots and machines over time, each labeled with its peak. */
function chartOf(samples: readonly SimulationSample[], columns = CHART_COLUMNS): string {
  const width = Math.max(10, Math.min(CHART_COLUMNS, columns - LABEL_COLUMNS - 8))
  const end = samples.at(-1)?.at ?? 0
  const columnOf = ({ at }: SimulationSample) => Math.min(width - 1, Math.floor((at / Math.max(1, end)) * width))
  const row = (label: string, measure: (sample: SimulationSample) => number) => {
    const values = Array.from({ length: width }, () => 0)
    for (const [index, sample] of samples.entries()) {
      const column = columnOf(sample)
      values[column] = Math.max(values[column] ?? 0, measure(sample))
      // A short trace has fewer samples than columns, so extend each sample up to the next.
      values.fill(measure(sample), column + 1, columnOf(samples[index + 1] ?? sample))
    }
    const max = values.reduce((highest, value) => Math.max(highest, value), 0)
    const bars = values.map((value) => BARS[Math.ceil((value / Math.max(1, max)) * (BARS.length - 1))])
    return `${label.padEnd(LABEL_COLUMNS)}${bars.join('')} ${max}`
  }
  const hours = `${describeAge(end)} later`
  return [
    row('waiting slots', ({ waitingSlots }) => waitingSlots),
    row('machines', ({ provisioning: coming, busy, idle }) => coming + busy + idle),
    `${' '.repeat(LABEL_COLUMNS)}${'first job'.padEnd(Math.max(10, width - hours.length))}${hours}`,
  ].join('\n')
}

function bootSeconds(text: string): number {
  const seconds = Number(text)
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > 86_400) {
    throw new InvalidArgumentError('Expected a number of seconds from 1 to 86400.')
  }
  return seconds
}
