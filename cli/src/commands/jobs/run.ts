import { basename, resolve } from 'node:path'
import { quoteForDisplay, quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import type { Connection } from '../../jobs/connection.ts'
import { finishJob } from '../../jobs/finish.ts'
import { followJob } from '../../jobs/follow.ts'
import { findRun, type Run } from '../../jobs/runs.ts'
import { cancelScript } from '../../jobs/scripts.ts'
import { connectToCluster, formatJobCommand } from '../../jobs/select-cluster.ts'
import { type SubmitFlags, submitJob } from '../../jobs/submit.ts'
import { addClusterOption, addSubmitOptions, parseJobId } from './options.ts'

type RunFlags = SubmitFlags & { readonly detach?: boolean }

interface LogsFlags {
  readonly cluster?: string
  readonly follow: boolean
  readonly to?: string
}

const HELP = `
Examples:
  muster run -- python3 analyze.py data.csv
  muster run --cpus 8 --mem 32G --time 2h -- ./simulate
  muster run --detach -- bash -c 'make && ./train > train.log'

Copies this folder to the cluster, except for credentials and what .musterignore lists,
and runs the command there. New and changed files come back, and never overwrite your
own changes. Code and settings among them are set aside for you to review.
The exit code is the job's. If you close your laptop, the job keeps running: continue
with "muster logs". Ctrl-C asks whether to cancel the job.`

/** `muster run` */
export function addRun(parent: Command, host: CommandHost): void {
  const command = addSubmitOptions(parent.command('run'), 'none')
    .description('Run a command on a cluster, with the files in this folder')
    .usage('[options] -- <command...>')
    .argument('<command...>', 'The command and its arguments')
    .option('--detach', 'Print the job ID, and exit without waiting')
    .showHelpAfterError('Put -- before the command, as in: muster run --cpus 4 -- python3 analyze.py --fast')
    .addHelpText('after', HELP)
  command.action((argv: readonly string[], flags: RunFlags) => host.run(command, (deps) => run(deps, argv, flags)))
}

/** `muster logs` */
export function addLogs(parent: Command, host: CommandHost): void {
  const command = addClusterOption(parent.command('logs'))
    .description("Follow a job's output, and fetch its results when it ends")
    .argument('[job]', 'Job ID (default: the latest one from this folder)', parseJobId)
    .option('--no-follow', 'Print the output so far, without waiting for the job to end')
    .option('--to <folder>', 'Folder for the results (default: the one that the job came from)')
  command.action((job: string | undefined, flags: LogsFlags) => host.run(command, (deps) => logs(deps, job, flags)))
}

async function run(deps: CliDeps, argv: readonly string[], flags: RunFlags): Promise<ExitCode> {
  const { terminal } = deps
  await using connection = await connectToCluster(deps, flags.cluster)
  const { host } = connection
  const command = {
    name:
      basename(deps.environment.workingFolder)
        .replaceAll(/[^\w.-]/g, '_')
        .slice(0, 64) || 'muster',
    // env accepts leading variables, and does not take the command for one of bash's own.
    script: `env -- ${argv.map(quoteShell).join(' ')}`,
    display: argv.map(quoteForDisplay).join(' '),
    isNotebook: false,
  }
  const submitted = await submitJob(deps, connection, command, flags)
  const { job } = submitted
  if (flags.detach === true) {
    terminal.note(
      `Submitted job ${job} to ${host}. For its output and results, run: ${await formatJobCommand(deps, host, `logs ${job}`)}`,
    )
    terminal.print(job)
    terminal.printJson({ cluster: host, job })
    return EXIT.done
  }
  terminal.note(`Submitted job ${job} to ${host}.`)
  const status = await followJob(deps, connection, submitted).catch(async (error: unknown) => {
    if (deps.signal.aborted && (await confirmCancel(deps, job))) return undefined
    await reportDetached(deps, host, job)
    throw error
  })
  return status === undefined
    ? await cancelAndFinish(deps, connection, submitted)
    : await finishJob(deps, connection, submitted, status)
}

/** Whether the user has just pressed Ctrl-C. SIGTERM does not come from the person at the terminal. */
function isAttended({ terminal, signal }: CliDeps): boolean {
  return terminal.isInteractive && String(signal.reason).includes('Ctrl-C')
}

async function confirmCancel(deps: CliDeps, job: string): Promise<boolean> {
  const { terminal } = deps
  if (!isAttended(deps)) return false
  terminal.note('')
  return await terminal
    .confirm(`Cancel job ${job}? Otherwise it keeps running.`, new AbortController().signal)
    .catch(() => false)
}

/** Cancels a job after Ctrl-C, and fetches what it has written. Another Ctrl-C ends the process. */
export async function cancelAndFinish(interrupted: CliDeps, connection: Connection, run: Run): Promise<ExitCode> {
  const deps = { ...interrupted, signal: new AbortController().signal }
  deps.terminal.note(`Canceling job ${run.job}…`)
  await connection.run(cancelScript(run.name), deps.signal)
  const status = await followJob(deps, connection, run, { onOutput: () => undefined })
  return await finishJob(deps, connection, run, status, { isAttended: isAttended(interrupted) })
}

async function reportDetached(deps: CliDeps, host: string, job: string): Promise<void> {
  const [follow, cancel] = await Promise.all(
    ['logs', 'cancel'].map((name) => formatJobCommand(deps, host, `${name} ${job}`)),
  )
  const message = `Job ${job} was not canceled. Continue with "${follow}", or end it with "${cancel}".`
  deps.terminal.report(message, { warning: message, job })
}

async function logs(deps: CliDeps, job: string | undefined, { cluster, follow, to }: LogsFlags): Promise<ExitCode> {
  await using connection = await connectToCluster(deps, cluster)
  const found = await findRun(deps, connection, job)
  const status = await followJob(deps, connection, found, { isFollowing: follow }).catch(async (error: unknown) => {
    await reportDetached(deps, connection.host, found.job)
    throw error
  })
  return await finishJob(deps, connection, found, status, { to: to && resolve(deps.environment.workingFolder, to) })
}
