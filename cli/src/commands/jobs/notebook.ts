import type { Connection } from '@muster/jobs/cluster/connection-types.ts'
import { endOf, type JobStatus } from '@muster/jobs/cluster/job-status.ts'
import { serveNotebook } from '@muster/jobs/cluster/notebook-tunnel.ts'
import { listRuns, type Run } from '@muster/jobs/cluster/runs.ts'
import { connectToCluster, formatJobCommand } from '@muster/jobs/cluster/select-cluster.ts'
import type { JobsDeps } from '@muster/jobs/deps.ts'
import { projectOf } from '@muster/jobs/laptop/local-state.ts'
import { fetchEarlierResults } from '@muster/jobs/results/earlier-results.ts'
import { finishJob } from '@muster/jobs/results/finish.ts'
import { type FollowOptions, followJob } from '@muster/jobs/results/follow.ts'
import { planJob, type SubmitFlags } from '@muster/jobs/submit/plan-job.ts'
import { submitJob } from '@muster/jobs/submit/submit.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import { jobsDeps } from '../../jobs-deps.ts'
import { announcingJob } from '../../ssh/wake.ts'
import { addSubmitOptions } from './options.ts'
import { cancelAndFinish } from './run.ts'

type Flags = SubmitFlags & { readonly browser: boolean }

/** A forgotten notebook would keep its worker, and cost money, forever. */
const DEFAULT_HOURS = 8
const SHOWN_ERROR_BYTES = 2000

const HELP = `
Copies this folder to the cluster, and opens JupyterLab there through an ssh tunnel.
Ctrl-C ends the job and fetches the files that you have saved. If this command is
killed, run it again in the same folder to return to the same notebook.`

/** `muster notebook` */
export function addNotebook(parent: Command, host: CommandHost): void {
  const command = addSubmitOptions(parent.command('notebook'), `${DEFAULT_HOURS}h`)
    .option('--no-browser', 'Only print the address')
    .addHelpText('after', HELP)
  command.action((flags: Flags) => host.run(command, (deps) => notebook(jobsDeps(deps), flags)))
}

async function notebook(deps: JobsDeps, flags: Flags): Promise<ExitCode> {
  await using connection = await connectToCluster(announcingJob(deps, flags), flags.cluster)
  const run = await findOrSubmit(deps, connection, flags)
  const seen = { setup: 0, stdout: 0, stderr: 0 }
  const status = await attach(deps, connection, run, flags, { seen }).catch(async (error: unknown) => {
    if (deps.signal.aborted) return undefined
    const cancel = await formatJobCommand(deps, connection.host, `cancel ${run.job}`)
    deps.terminal.warn(`Job ${run.job} keeps running. Return to it with "muster notebook", or end it with "${cancel}".`)
    throw error
  })
  if (status !== undefined) return await finishJob(deps, connection, run, status, { yes: flags.yes })
  await cancelAndFinish(deps, connection, run, { seen, onOutput: () => undefined, yes: flags.yes })
  return EXIT.done
}

async function findOrSubmit(deps: JobsDeps, connection: Connection, flags: Flags): Promise<Run> {
  const { terminal } = deps
  const here = projectOf(deps, deps.environment.workingFolder)
  const own = (await listRuns(deps, connection)).filter(({ isNotebook, project }) => isNotebook && project === here)
  const running = own.find(({ status }) => endOf(status) === undefined && status.state !== 'COMPLETING')
  if (running !== undefined) {
    terminal.note(`Returning to this folder's notebook, job ${running.job}. It keeps its files and resources.`)
    return running
  }
  const argv = ['bash', '-c', 'exec bash "$MUSTER_RUN/program/shell/notebook.sh"']
  const request = { argv, flags: { time: DEFAULT_HOURS * 60, ...flags }, isNotebook: true }
  const plan = await planJob(deps, connection.host, request, fetchEarlierResults(deps, connection, flags), connection)
  const run = await submitJob(deps, connection, plan)
  const limit = flags.time === undefined ? ` It ends after ${DEFAULT_HOURS} hours at the latest.` : ''
  terminal.note(run.summary + limit)
  return run
}

/** Follows the job and keeps a tunnel to its server, which changes if the job is requeued. */
async function attach(
  deps: JobsDeps,
  connection: Connection,
  run: Run,
  { browser }: Flags,
  options: FollowOptions,
): Promise<JobStatus> {
  const { terminal } = deps
  const failed = new AbortController()
  let tunnel: { readonly token: string; readonly stop: AbortController; readonly closed: Promise<void> } | undefined
  let errors = Buffer.alloc(0)
  try {
    const status = await followJob(
      { ...deps, signal: AbortSignal.any([deps.signal, failed.signal]) },
      connection,
      run,
      {
        ...options,
        onOutput(stream, bytes) {
          if (stream === 'stderr') errors = Buffer.concat([errors, bytes]).subarray(-SHOWN_ERROR_BYTES)
          else if (tunnel === undefined)
            terminal.note(Buffer.from(bytes).toString().trimEnd().split('\n').map(printable).join('\n'))
        },
        onNotebook(server) {
          if (server.token === tunnel?.token) return
          tunnel?.stop.abort()
          const stop = new AbortController()
          const signal = AbortSignal.any([deps.signal, stop.signal])
          const closed = serveNotebook({ ...deps, signal }, connection, server, browser).catch((error: unknown) => {
            if (!signal.aborted) failed.abort(error)
          })
          tunnel = { token: server.token, stop, closed }
        },
      },
    )
    if (status.state === 'FAILED') terminal.relay('stderr', errors)
    return status
  } finally {
    tunnel?.stop.abort()
    await tunnel?.closed
  }
}
