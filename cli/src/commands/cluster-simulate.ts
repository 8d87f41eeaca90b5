import { quantileOf } from '@muster/clusters/autoscaler/boot-limit.ts'
import { describeBudget } from '@muster/clusters/costs/budget.ts'
import { type JobTrace, readJobs } from '@muster/clusters/simulation/read-jobs.ts'
import {
  type ClusterSimulation,
  type FarmSample,
  simulateCluster,
} from '@muster/clusters/simulation/simulate-cluster.ts'
import { unsimulatedKeys } from '@muster/clusters/simulation/unsimulated-keys.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import { spanWords } from '@muster/protocol/format/duration.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { describeAge } from '../age.ts'
import { displayName } from '../checked-context.ts'
import { CliError } from '../cli-error.ts'
import { requireCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { formatFields } from '../table.ts'
import { readBytes } from '../text-file.ts'
import type { CliWorld } from '../world.ts'

interface SimulateFlags {
  readonly jobs: string
  readonly boot: number
}

const HELP = `
The jobs are lines with the time at which each was submitted, its seconds, its slots and, if known, its memory (MiB, or 4G):
  sacct -a -X -P -o Submit,ElapsedRaw,AllocCPUS,ReqMem > jobs.txt
  condor_history -af QDate RemoteWallClockTime RequestCpus RequestMemory > jobs.txt
Files of the Standard Workload Format (.swf) are read, too. Jobs get 85 % of a worker's flavor.memoryMiB.

Examples:
  muster cluster simulate analysis.yaml --jobs jobs.txt
  muster cluster simulate analysis.yaml --jobs jobs.txt --boot 600     on a cloud whose machines need 10 minutes`

const MAX_FILE_BYTES = 16 * 1024 * 1024
/** Clouds that are opened and closed, of which the text tells. */
const MAX_CHANGES = 10
const HOUR_MS = 3_600_000
/** Deviation of boot times that was seen on clouds. */
const BOOT_SPREAD = 0.4
const DEFAULT_BOOT_SECONDS = 240

/** `muster cluster simulate` */
export function addClusterSimulate(parent: Command, host: CommandHost): void {
  const command = parent
    .command('simulate')
    .description('simulate past jobs: how many workers are useful, how long jobs wait, and how much is idle')
    .argument('<file>', 'definition: YAML or JSON; "-" is standard input')
    .requiredOption('--jobs <file>', 'jobs of your queue')
    .option('--boot <seconds>', 'time that machines need until they take jobs', bootSeconds, DEFAULT_BOOT_SECONDS)
    .addHelpText('after', HELP)
  command.action((file: string, flags: SimulateFlags) => host.run(command, (world) => simulate(world, file, flags)))
}

async function simulate(world: CliWorld, file: string, { jobs: jobsFile, boot }: SimulateFlags): Promise<ExitCode> {
  const { terminal } = world
  const definition = await requireCluster(world, file)
  if (definition.services.every(({ kind }) => kind !== 'scalable')) {
    throw new CliError('usage', `${displayName(file)} has no scalable service, which could take jobs`)
  }
  if (definition.services.some(({ vacuum }) => vacuum === true)) {
    throw new CliError('usage', `${displayName(file)} has workers without a queue, which cannot be simulated`, {
      hint: 'Remove "vacuum" to see how workers would follow a queue with these jobs.',
    })
  }
  const trace = readJobs(new TextDecoder().decode(await readBytes(terminal, jobsFile, MAX_FILE_BYTES)))
  sayProblems(world, displayName(jobsFile), trace)
  sayUnknownMemory(world, definition, trace)
  const chance = createSeededRandom(1).fraction
  const boots = { medianMs: boot * 1000, spread: BOOT_SPREAD, lost: 0 }
  const simulation = simulateCluster(definition, trace.jobs, { boots, chance, beganAt: trace.beganAt })
  terminal.print(textOf(world, definition, simulation))
  const { phases, samples } = simulation
  const notApplied = unsimulatedKeys(definition)
  terminal.printJson({ ...factsOf(simulation), notApplied, leftOut: trace.leftOut, phases, samples })
  return simulation.tooLarge + simulation.unserved === 0 ? EXIT.done : EXIT.failed
}

function sayProblems({ terminal }: CliWorld, file: string, { jobs, problems, leftOut }: JobTrace): void {
  for (const { line, text } of problems) terminal.warn(`${file}:${line}: ${text}`)
  for (const { lines, why } of leftOut) terminal.warn(`${file}: ${countWords(lines, 'line')} left out: ${why}`)
  if (jobs.length === 0) {
    throw new CliError('bad-file', `${file} has no jobs that could be read`, {
      hint: 'Each line has the time of submission, seconds and slots; see "muster cluster simulate --help".',
    })
  }
}

/** Which flavor a cloud would choose is not known offline. */
function sayUnknownMemory({ terminal }: CliWorld, { services }: ClusterDefinition, { jobs }: JobTrace): void {
  if (jobs.every(({ memoryMiB }) => memoryMiB === undefined)) return
  for (const { name, kind, flavor } of services) {
    if (kind === 'scalable' && flavor?.memoryMiB === undefined) {
      terminal.warn(`${name} has no flavor.memoryMiB, so its workers are taken to have memory for any job`)
    }
  }
}

/** All that people ask: how long does one wait, how many machines, what for nothing? */
function factsOf({ waits, machineMs, busyMs, spareMs, samples, ...counts }: ClusterSimulation) {
  const sizes = samples.map(({ coming, busy, idle }) => coming + busy + idle)
  return {
    jobs: counts.jobs,
    tooLarge: counts.tooLarge,
    unserved: counts.unserved,
    meanWaitMs: Math.round(waits.reduce((sum, wait) => sum + wait, 0) / Math.max(1, waits.length)),
    longWaitMs: Math.round(quantileOf(waits, 0.95) ?? 0),
    machinesStarted: counts.started,
    machinesNeverUsed: counts.neverUsed,
    mostMachines: sizes.reduce((most, size) => Math.max(most, size), 0),
    machineHours: Math.round((10 * machineMs) / HOUR_MS) / 10,
    spareHours: Math.round((10 * spareMs) / HOUR_MS) / 10,
    budgetSpentMs: counts.budgetSpentMs,
    idleShare: machineMs === 0 ? 0 : Math.round((1000 * (machineMs - busyMs)) / machineMs) / 1000,
  }
}

function textOf({ terminal }: CliWorld, definition: ClusterDefinition, simulation: ClusterSimulation): string {
  const facts = factsOf(simulation)
  const fields = formatFields(terminal, [
    ['jobs', `${facts.jobs}`],
    ['waiting time', `${describeAge(facts.meanWaitMs)} on average, 95 % at most ${describeAge(facts.longWaitMs)}`],
    ['machines', `${facts.mostMachines} at once, ${facts.machinesStarted} started`],
    ['machine hours', `${facts.machineHours}, ${Math.round(100 * facts.idleShare)} % of them without work`],
  ])
  const { phases } = simulation
  const opened = phases
    .filter(({ state }) => state !== 'open')
    .map(({ since, why }) => `After ${spanWords(since)}: ${why}`)
  const clouds = [
    ...opened.slice(0, MAX_CHANGES),
    ...(opened.length > MAX_CHANGES ? [`And ${opened.length - MAX_CHANGES} more times.`] : []),
    ...(opened.length > 0 ? [`Services of those clouds: ${facts.spareHours} machine hours.`] : []),
  ]
  const troubles = [
    ...(facts.tooLarge === 0
      ? []
      : [`${countWords(facts.tooLarge, 'job')} cannot run: no worker has enough slots and memory.`]),
    ...(facts.unserved === 0
      ? []
      : [
          `${countWords(facts.unserved, 'job')} still waited a week after the last one came: there are too few machines.`,
        ]),
  ]
  const limits = limitLines(definition, simulation)
  return [
    fields,
    chartOf(simulation.samples, terminal.columns),
    clouds.join('\n'),
    limits.join('\n'),
    troubles.join('\n'),
  ]
    .filter((part) => part !== '')
    .join('\n\n')
}

/** What the budget did, and what the simulation knows nothing of. */
function limitLines(definition: ClusterDefinition, { budgetSpentMs }: ClusterSimulation): readonly string[] {
  const { budget } = definition
  const notApplied = unsimulatedKeys(definition).map(({ key, why }) => `Not applied: ${key} (${why}).`)
  if (budget?.machineHours === undefined) return notApplied
  const outcome =
    budgetSpentMs === 0 ? 'never spent' : `spent for ${spanWords(budgetSpentMs)}, in which no workers were started`
  return [`Budget: ${describeBudget(budget)}, fixed services included; it was ${outcome}.`, ...notApplied]
}

const BARS = ' ▁▂▃▄▅▆▇█'
const CHART_COLUMNS = 72
const LABEL_COLUMNS = 15

/** Waiting slots and machines over time, each with its highest value. */
function chartOf(samples: readonly FarmSample[], columns = CHART_COLUMNS): string {
  const width = Math.max(10, Math.min(CHART_COLUMNS, columns - LABEL_COLUMNS - 8))
  const end = samples.at(-1)?.at ?? 0
  const columnOf = ({ at }: FarmSample) => Math.min(width - 1, Math.floor((at / Math.max(1, end)) * width))
  const row = (label: string, measure: (sample: FarmSample) => number) => {
    const values = Array.from({ length: width }, () => 0)
    for (const [index, sample] of samples.entries()) {
      const column = columnOf(sample)
      values[column] = Math.max(values[column] ?? 0, measure(sample))
      // A short trace has fewer samples than columns: each holds until the next.
      values.fill(measure(sample), column + 1, columnOf(samples[index + 1] ?? sample))
    }
    const most = values.reduce((highest, value) => Math.max(highest, value), 0)
    const bars = values.map((value) => BARS[Math.ceil((value / Math.max(1, most)) * (BARS.length - 1))])
    return `${label.padEnd(LABEL_COLUMNS)}${bars.join('')} ${most}`
  }
  const hours = `${describeAge(end)} later`
  return [
    row('waiting slots', ({ waitingSlots }) => waitingSlots),
    row('machines', ({ coming, busy, idle }) => coming + busy + idle),
    `${' '.repeat(LABEL_COLUMNS)}${'first job'.padEnd(Math.max(10, width - hours.length))}${hours}`,
  ].join('\n')
}

function bootSeconds(text: string): number {
  const seconds = Number(text)
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > 86_400) {
    throw new InvalidArgumentError('Write the seconds, up to 86400.')
  }
  return seconds
}
