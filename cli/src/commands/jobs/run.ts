import type { Connection } from '@muster/jobs/cluster/connection-types.ts'
import { endOf } from '@muster/jobs/cluster/job-status.ts'
import { findRun, type Run } from '@muster/jobs/cluster/runs.ts'
import { connectToCluster, formatJobCommand } from '@muster/jobs/cluster/select-cluster.ts'
import type { JobsDeps } from '@muster/jobs/deps.ts'
import { updateUnfetched } from '@muster/jobs/laptop/unfetched.ts'
import { requireUnrecorded } from '@muster/jobs/laptop/variables.ts'
import { fetchEarlierResults } from '@muster/jobs/results/earlier-results.ts'
import { fetchFinished } from '@muster/jobs/results/fetch-finished.ts'
import { finishJob } from '@muster/jobs/results/finish.ts'
import { type FollowOptions, followJob } from '@muster/jobs/results/follow.ts'
import { readSummary } from '@muster/jobs/results/summary.ts'
import { chooseStreams, forwardToJob, type JobStreams } from '@muster/jobs/submit/job-streams.ts'
import { type JobRequest, planJob, type SubmitFlags } from '@muster/jobs/submit/plan-job.ts'
import { readRecord } from '@muster/jobs/submit/run-record.ts'
import { submitJob } from '@muster/jobs/submit/submit.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Command, Option } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import { jobsDeps } from '../../jobs-deps.ts'
import { integerOption } from '../../option-parsers.ts'
import { announcingJob } from '../../ssh/wake.ts'
import { addSubmitOptions, parseJobId } from './options.ts'

interface Flags extends SubmitFlags {
  readonly detach?: boolean
  readonly tty?: boolean
  readonly retry?: string
}

/** Time that a command has to exit after SIGINT, before its job is canceled. */
const INTERRUPT_SECONDS = 20
const USAGE_HINT = 'Put -- before the command, as in: muster run --cpus 4 -- python analyze.py --fast'

const HELP = `
Examples:
  muster run -- python analyze.py data.csv
  muster run --each 'data/*.csv' -- python fit.py {}
  muster run --nodes 2 --cpus 8 --time 2h -- mpirun ./simulate
  muster run --gpus 1 -- bash

Copies this project to the cluster, except for what .musterignore lists, installs the
packages that you have, and runs the command there. It asks once before it sends what may
be a secret, or is outside the project. What the job writes or deletes then happens to
your folder, but never to a file that you have changed. Code needs your yes. The next job
gets what you then have.

The exit code is the command's, or 125 if its software or data cannot be set up. If you
close your laptop, the job keeps running: continue with "muster logs".`

/** `muster run` */
export function addRun(parent: Command, host: CommandHost): void {
  const command = addSubmitOptions(parent.command('run'), "the cluster's, which is printed if there is one")
    .usage('[options] -- <command...>')
    .argument('[command...]', 'The command and its arguments')
    .option('--detach', 'Print the job ID, and exit without waiting')
    .option('--tty', 'Give the command this terminal, as ssh does (default for a shell)')
    .option('--resume', 'After an interruption, continue from the files as they are, instead of starting afresh')
    .optionsGroup('Resources:')
    .option(
      '--nodes <count>',
      'Workers for an MPI job, each with --cpus processes (Slurm only)',
      integerOption(1, 10_000),
    )
    .showHelpAfterError(`Other options of sbatch are written like --sbatch=--qos=long. ${USAGE_HINT}`)
    .addHelpText('after', HELP)
  const sweeps = [
    new Option('--each <pattern...>', 'One task for each matching file'),
    new Option('--values <list>', 'One task for each value, such as 0.1,0.5,1'),
    new Option('--values-from <file>', 'One task for each line'),
    new Option('--array <range>', 'One task for each number, such as 1-500, or 1-500%20 for 20 at once'),
    new Option('--retry <job>', 'Repeat a job, or only the failed tasks of a sweep').argParser(parseJobId),
  ]
  command.optionsGroup("Sweeps, in which {} stands for the task's value:")
  for (const option of sweeps)
    command.addOption(
      option.conflicts(sweeps.filter((other) => other !== option).map((other) => other.attributeName())),
    )
  command.option('--shared-folder', 'Let all tasks work in one folder, instead of each in its own copy')
  command.optionsGroup('Options:')
  command.action((argv: readonly string[], flags: Flags) =>
    host.run(command, (deps) => run(jobsDeps(deps), argv, flags)),
  )
}

async function run(deps: JobsDeps, argv: readonly string[], flags: Flags): Promise<ExitCode> {
  const { terminal } = deps
  if (argv.length === 0 && flags.retry === undefined)
    throw new CliError('usage', 'There is no command to run', { hint: USAGE_HINT })
  await using connection = await connectToCluster(announcingJob(deps, flags), flags.cluster)
  const { host } = connection
  const request = flags.retry === undefined ? { argv, flags } : await planRetry(deps, connection, argv, flags)
  const plan = await planJob(deps, host, request, fetchEarlierResults(deps, connection, flags), connection)
  const streams = chooseStreams(deps, plan, flags)
  const submitted = await submitJob(deps, connection, plan, streams)
  const { job } = submitted
  const tasks = plan.sweep === undefined ? '' : ` It has ${formatCount(plan.sweep.tasks.length, 'task')}.`
  terminal.note(submitted.summary + tasks)
  if (flags.detach !== true) return await attach(deps, connection, submitted, streams, flags)
  terminal.note(`For its output and results, run: ${await formatJobCommand(deps, host, `logs ${job}`)}`)
  terminal.print(job)
  terminal.printJson({ cluster: host, job })
  return EXIT.done
}

/** Repeats a run with the folder as it is now. A new command or option replaces the recorded one; lists add up. */
async function planRetry(
  deps: JobsDeps,
  connection: Connection,
  argv: readonly string[],
  flags: Flags,
): Promise<JobRequest> {
  const earlier = await findRun(deps, connection, flags.retry)
  const { job, name } = earlier
  const record = await readRecord(deps, name)
  if (record?.folder !== deps.environment.workingFolder || earlier.isNotebook) {
    throw new CliError('usage', `Job ${job} was not started by "muster run" in this folder`, {
      hint: record
        ? `It came from ${printable(record.folder)}.`
        : `Its command and options are on the cluster, in muster-runs/${name}/run.json.`,
    })
  }
  const { options, sweep, retriedAs } = record
  // Job IDs only rise, so this ends whatever the cluster reports.
  if (retriedAs !== undefined && Number(retriedAs) > Number(flags.retry))
    return await planRetry(deps, connection, argv, { ...flags, retry: retriedAs })
  requireUnrecorded(job, record.unrecorded, flags)
  const lists = (['data', 'env', 'secret', 'sbatch'] as const).map((list) => {
    const recorded = (options[list] ?? []).filter((value) => !flags.without?.includes(value.replace(/=.*/s, '')))
    return [list, [...recorded, ...(flags[list] ?? [])]] as const
  })
  const copy = options.copy !== false && flags.copy !== false
  const request = {
    argv: argv.length > 0 ? argv : record.command,
    flags: { ...options, ...flags, ...Object.fromEntries(lists), copy },
    // She may have withdrawn a yes since.
    decisions: flags,
  }
  if (sweep === undefined) {
    if (flags.resume !== true) return request
    if (endOf(earlier.status) !== undefined) return { ...request, resumedRun: name }
    throw new CliError('usage', `Job ${job} has not ended`, {
      hint: `First run: ${await formatJobCommand(deps, connection.host, `cancel ${job}`)}`,
    })
  }
  // Its results decide where those of the repeated tasks go.
  if (earlier.hasFiles) await fetchFinished(deps, connection, record.root ?? record.folder, flags)
  const { status, hasFiles } = earlier.hasFiles ? await findRun(deps, connection, job) : earlier
  if (endOf(status) === undefined || hasFiles) {
    throw new CliError('usage', `The results of job ${job} have not been fetched yet`, {
      hint: `First run: ${await formatJobCommand(deps, connection.host, `logs ${job}`)}`,
    })
  }
  const failed = new Set((await readSummary(deps, connection, earlier)).failed.map(({ index }) => index))
  const tasks = sweep.tasks.filter(({ index }) => failed.has(index))
  if (tasks.length > 0) return { ...request, retry: { run: name, sweep: { ...sweep, tasks } } }
  throw new CliError('usage', `All tasks of job ${job} have completed`, { hint: 'There is nothing to repeat.' })
}

/** Connects a job to this terminal until it ends, or the user leaves. */
async function attach(
  deps: JobsDeps,
  connection: Connection,
  run: Run & { readonly path: string },
  streams: JobStreams,
  { yes }: Flags,
): Promise<ExitCode> {
  const isSession = streams.input === 'session'
  const following = { seen: { setup: 0, stdout: 0, stderr: 0 }, hasInput: true }
  const forwarding = forwardToJob(deps, connection, run, streams)

  async function follow() {
    const status = await followJob(deps, connection, run, { ...following, until: isSession ? 'session' : 'end' })
    if (endOf(status) !== undefined || !isSession) return status
    await connection.session(`bash ${run.path}/program/shell/python.sh ${run.path} attach`, deps.signal)
    return await followJob(deps, connection, run, following)
  }

  const status = await follow()
    .finally(forwarding.stop)
    .catch(async (error: unknown) => {
      if (deps.signal.aborted && (isSession || (await confirmCancel(deps, run.job)))) return undefined
      await forwarding.detach()
      await reportDetached(deps, connection, run.job)
      throw error
    })
  return status === undefined
    ? await cancelAndFinish(deps, connection, run, { ...following, yes, isInterrupting: !isSession })
    : await finishJob(deps, connection, run, status, { yes })
}

const isInterrupted = ({ signal }: JobsDeps) => String(signal.reason).includes('Ctrl-C')

/** SIGINT is meant for the command. SIGTERM is not: it also comes when the laptop shuts down. */
async function confirmCancel(deps: JobsDeps, job: string): Promise<boolean> {
  const { terminal } = deps
  if (!isInterrupted(deps) || !terminal.isInteractive) return isInterrupted(deps)
  terminal.note('')
  return await terminal
    .confirm(`Cancel job ${job}? Otherwise it keeps running.`, new AbortController().signal)
    .catch(() => false)
}

/** Cancels a job after Ctrl-C, and fetches what it has written. Another Ctrl-C ends the process. */
export async function cancelAndFinish(
  interrupted: JobsDeps,
  connection: Connection,
  run: Run,
  options: FollowOptions & { readonly yes: boolean | undefined; readonly isInterrupting?: boolean },
): Promise<ExitCode> {
  const deps = { ...interrupted, signal: new AbortController().signal }
  deps.terminal.note(`Canceling job ${run.job}…`)
  await updateUnfetched(deps, run.name, { isCanceled: true })
  await connection.call(
    'cancel_run',
    { name: run.name, graceSeconds: options.isInterrupting ? INTERRUPT_SECONDS : 0 },
    deps.signal,
  )
  const status = await followJob(deps, connection, run, options)
  return await finishJob(deps, connection, run, status, { yes: options.yes })
}

/** Tells the user how to return to a job. */
export async function reportDetached(deps: JobsDeps, { host, isKeyRefused }: Connection, job: string): Promise<void> {
  const [follow, cancel] = await Promise.all(
    ['logs', 'cancel'].map((name) => formatJobCommand(deps, host, `${name} ${job}`)),
  )
  const message = isKeyRefused()
    ? `The state of job ${job} is unknown: you may have been removed from ${host}. If you can log in again, continue with "${follow}".`
    : `Job ${job} was not canceled. Continue with "${follow}", or end it with "${cancel}".`
  deps.terminal.report(message, { warning: message, job })
}
