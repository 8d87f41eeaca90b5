import { basename } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { BatchSystem } from '../cluster/batch-system.ts'
import { reconnecting } from '../cluster/connection.ts'
import type { Connection } from '../cluster/connection-types.ts'
import { htcondor } from '../cluster/htcondor.ts'
import { listLoginScripts } from '../cluster/local-connection.ts'
import { plain } from '../cluster/plain.ts'
import type { Requests, ResultOf } from '../cluster/requests.ts'
import { explainMisfit, fits, formatWorkerSizes, parseWorkerSize } from '../cluster/resources.ts'
import type { Run, RunInfo } from '../cluster/runs.ts'
import { readSiteOptions, rememberCluster } from '../cluster/select-cluster.ts'
import { managedSlurm, slurm } from '../cluster/slurm.ts'
import type { JobsDeps } from '../deps.ts'
import type { Library } from '../laptop/libraries.ts'
import { projectOf, projectOnCluster, removeUpload, saveStore, withFolderLock } from '../laptop/local-state.ts'
import { saveUnfetched } from '../laptop/unfetched.ts'
import { recordVariables } from '../laptop/variables.ts'
import { explainCommand } from '../software/explain-failure.ts'
import { attachLibraries } from './data.ts'
import type { JobStreams } from './job-streams.ts'
import { admitToMachine } from './plain-machine.ts'
import type { JobPlan } from './plan-job.ts'
import { requestSite } from './request-site.ts'
import { type RunSettings, renderRunFiles } from './run-files.ts'
import { JobOptions, type RunRecord, readRecord, saveRecord } from './run-record.ts'
import { projectTarget, reportMissing, uploadInput } from './upload-input.ts'

/** What the login node has reported about its cluster. */
interface Site {
  readonly batch: BatchSystem
  readonly settings: Pick<RunSettings, 'batch' | 'isManaged' | 'project'>
  /** The folder of new runs: a path that needs no quoting, and may be relative to the home. */
  readonly store: string
  /** The next step for a job that is too large, if the workers are known. */
  readonly sizeHint: string | undefined
  /** Those of this computer that the project's programs need, and the login node lacks. */
  readonly missingLibraries: readonly Library[]
}

/** An upload that takes longer has a worker launched meanwhile. */
const WARM_UP_MS = 3000
/** The line in which the cluster's program, or the filter of Muster's Slurm, names a default time limit. */
const TIME_LIMIT = /^(?:sbatch: )?(This job (?:has a|gets the default) time limit of [\w ,.-]*)$\n?/m

/** Uploads a job's input, and submits it. @returns the run, with its `path` on the cluster and a `summary` for the user @throws {CliError} */
export async function submitJob(
  deps: JobsDeps,
  connection: Connection,
  planned: JobPlan,
  streams: JobStreams = { input: 'none' },
): Promise<Run & { readonly path: string; readonly summary: string }> {
  const { host } = connection
  const folder = deps.environment.workingFolder
  const plan = await withSiteOptions(deps, host, planned)
  const { flags, directives, isNotebook = false } = plan
  const site = await prepare(deps, connection, plan)
  const input = plan.input && (await attachLibraries(deps, plan.gate, plan.input, site.missingLibraries))
  const record = recordOf(deps, plan)
  const submittedAt = deps.clock.now()
  const time = isoTime(submittedAt).slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-')
  const run = `${time}-${Buffer.from(deps.random.bytes(4)).toString('hex')}`
  const command = isNotebook
    ? 'notebook'
    : plan.typedArgv.map((arg) => (arg === '{}' ? arg : quoteForDisplay(arg))).join(' ')
  const project = projectOf(deps, folder)
  const info: RunInfo = { project, folder, command: command.slice(0, 1000), isNotebook, submittedAt }
  const name = isNotebook
    ? 'notebook'
    : basename(folder)
        .replaceAll(/[^\w.-]/g, '_')
        .slice(0, 64) || 'muster'
  const request = { ...flags, name, isInteractive: streams.input === 'session' }
  const { batch } = site
  const options = batch.submitOptions(request, directives)
  const files = {
    ...renderRunFiles(plan, streams, site.settings),
    info: `${JSON.stringify(info)}\n`,
    'run.json': `${JSON.stringify(record, undefined, 2)}\n`,
  }
  await using warmUp = site.settings.isManaged ? scheduleWarmUp(deps, connection, batch, run, plan) : undefined

  /** What the run's one line about its submission says besides. */
  const sentences: Partial<Record<'upload' | 'timeLimit', string | undefined>> = {}
  function onOutput(text: string): void {
    sentences.timeLimit = TIME_LIMIT.exec(text)?.[1] ?? sentences.timeLimit
    const rest = text.replace(TIME_LIMIT, '').trimEnd()
    if (rest !== '') deps.terminal.relay('stderr', Buffer.from(`${rest}\n`))
  }
  const result = await withFolderLock(deps, plan.gate.root, async () => {
    const uploaded = input && (await uploadInput(deps, connection, input, { run, store: site.store, plan }))
    sentences.upload = uploaded?.summary
    warmUp?.skip()
    await saveRecord(deps, run, record)
    const addedFiles = Object.fromEntries(
      Array.from(plan.addedFiles, ([path, bytes]) => [path, bytes.toString('base64')]),
    )
    const workspace = uploaded && { ...uploaded.workspace, addedFiles }
    const earlier = { continues: plan.retry?.run, resumes: plan.resumedRun }
    const response = await send(deps, connection, { name: run, files, options, workspace, ...earlier }, onOutput)
    if (response.outcome !== 'submitted' || uploaded === undefined) return response
    await saveUnfetched(deps, { run, host, job: response.job, folder: plan.gate.root, workingFolder: folder })
    await reportMissing(deps, host, plan.gate.root, response.missing)
    if (response.overlaps !== null && uploaded.workspace.kept.length > 0)
      deps.terminal.note(`Job ${response.overlaps} has not ended, so this job works in a copy at another path.`)
    return response
  })

  if (result.outcome === 'submitted') {
    const { job } = result
    const earlier = plan.retry && (await readRecord(deps, plan.retry.run))
    if (plan.retry && earlier) await saveRecord(deps, plan.retry.run, { ...earlier, retriedAs: job })
    await rememberCluster(deps, host, flags)
    const summary = [sentences.upload, `Submitted job ${job} to ${host}.`, sentences.timeLimit]
      .filter(Boolean)
      .join(' ')
    return { name: run, job, hasFiles: input !== undefined, path: `${site.store}/${run}`, summary }
  }
  await removeUpload(deps, run)
  if (result.outcome === 'setup-failed')
    throw new CliError(
      'setup-failed',
      `The job's software or data could not be set up on ${host}. It was not submitted`,
    )
  const { reason, hint } = batch.explainRejection(
    result.message,
    new Map(Object.entries(result.choices)),
    site.sizeHint,
  )
  const check = `Check ${batch.name} with: ${connection.formatCommand(batch.statusCommand)}`
  const mayBeRemoved = (await listLoginScripts(deps)).includes(host)
  throw new CliError('job-rejected', `${batch.name} on ${host} rejected the job: ${reason}`, {
    hint: hint ?? (mayBeRemoved ? `If you have removed the cluster, run "muster up". ${check}` : check),
  })
}

/** Adds the options that were last used on this cluster. */
async function withSiteOptions(deps: JobsDeps, host: string, plan: JobPlan): Promise<JobPlan> {
  const { account, ...others } = await readSiteOptions(deps, host)
  const isCharged = account !== undefined && plan.flags.account === undefined && !plan.directives.options.has('account')
  if (isCharged) deps.terminal.note(`Using the account ${printable(account)}, as last time.`)
  return { ...plan, flags: { ...others, ...(isCharged && { account }), ...plan.flags } }
}

/** Finds what would fail anyway before anything is uploaded. */
async function prepare(deps: JobsDeps, connection: Connection, plan: JobPlan): Promise<Site> {
  const { flags, gate, software, mayUseGpu } = plan
  const { host } = connection
  const project = projectTarget(projectOnCluster(deps, host, gate.root))
  const { programs } = software
  const { found, libraries } = plan.site ?? (await requestSite(deps, connection, plan))
  if (found.batch === 'none') {
    throw new CliError('job-rejected', `${host} has neither Slurm nor HTCondor`, {
      hint: `Check that "sbatch" or "condor_submit" works in a login shell on ${host}. Without them, jobs run only on Linux, and not on a cluster's head.`,
    })
  }
  const { isManaged } = found
  for (const notice of found.notices) deps.terminal.warn(printable(notice))
  if (!found.hasRsync)
    throw new CliError('job-rejected', `${host} has no rsync`, {
      hint: 'Install it there, or ask its administrators to.',
    })
  if (!found.sharesHome) {
    throw new CliError('job-rejected', `The workers of ${host} do not share its home, which "muster run" needs`, {
      hint: isManaged
        ? `Give the cluster's definition a "home" and "users", and run "muster up".`
        : 'None of them has the FILESYSTEM_DOMAIN of this login node. Use another one, or condor_submit with file transfer.',
    })
  }
  if (found.storeProblem !== null) {
    throw new CliError('job-rejected', `Cannot keep runs on ${host}: ${printable(found.storeProblem)}`, {
      hint: 'Choose a folder that only you can write to and that all workers share with --runs-folder, or your home with "--runs-folder ."',
    })
  }
  // Workers may have more than the login node, and a script may never reach that line, so the job is still submitted.
  for (const name of programs.filter((one) => found.missingPrograms.includes(one))) {
    const advice = explainCommand({ ...software, isManaged, host }, name).replace(`The worker has no ${name}. `, '')
    deps.terminal.warn(`The job runs ${name}, which is neither on ${host} nor in the job's software. ${advice}`)
  }
  await saveStore(deps, host, found.isDefaultStore ? undefined : found.store)
  const workers = found.workers.map(parseWorkerSize)
  const { problem, remedy } = explainMisfit(flags, workers)
  const hint =
    workers.length === 0
      ? 'Slurm knows no workers yet. If the cluster has just started, try again in a minute.'
      : `Its workers have ${formatWorkerSizes(workers)}. ${remedy}`
  if (found.batch === 'plain') await admitToMachine(deps, host, { ...flags, mayUseGpu }, workers)
  else if (workers.length > 0 && !workers.some((worker) => fits(flags, worker))) {
    const message = `No worker of ${host} ${problem}`
    if (isManaged) throw new CliError('job-rejected', message, { hint })
    // Another institution's pool may add workers, or pass jobs on to other pools.
    deps.terminal.warn(`${message}, so it may never start. They have ${printable(formatWorkerSizes(workers))}.`)
  }
  return {
    batch: { slurm: isManaged ? managedSlurm : slurm, htcondor, plain }[found.batch],
    settings: { batch: found.batch, isManaged, project },
    store: found.rsyncPath,
    sizeHint: isManaged ? hint : undefined,
    missingLibraries: libraries.filter(({ name }) => found.missingLibraries.includes(name)),
  }
}

function recordOf(
  deps: JobsDeps,
  { typedArgv, flags, variables, software, sweep, repository, gate }: JobPlan,
): RunRecord {
  const options = Object.fromEntries(Object.entries(flags).filter(([name]) => name in JobOptions.properties))
  const { env, unrecorded } = recordVariables(flags, variables)
  return {
    muster: deps.version,
    folder: deps.environment.workingFolder,
    root: gate.root,
    command: typedArgv,
    options: { ...options, env },
    unrecorded,
    ...(software.source !== undefined && { software: software.source, isInstalled: software.isInstalled }),
    ...(repository !== undefined && { commit: repository.commit }),
    ...(sweep !== undefined && { sweep }),
  }
}

/** Requests a worker for the job unless `skip` is called soon. Disposing of it withdraws the request. It never fails. */
function scheduleWarmUp(
  { clock, signal }: JobsDeps,
  connection: Connection,
  batch: BatchSystem,
  run: string,
  plan: JobPlan,
) {
  const skipped = new AbortController()
  // The other directives could send mail, or hold the job.
  const sizes = [...plan.directives.options].filter(([name]) =>
    /^(nodes|ntasks|cpus|mem|gres|gpus|constraint)/.test(name),
  )
  const options = batch.submitOptions({ ...plan.flags, name: run }, { options: new Map(sizes), ignored: [] })
  const requested = clock
    .sleep(WARM_UP_MS, skipped.signal)
    .then(() => connection.call('warm_up', { name: run, options }, signal))
    .then(() => true)
    .catch(() => undefined)
  return {
    skip: () => skipped.abort(),
    async [Symbol.asyncDispose]() {
      skipped.abort()
      if (await requested) await connection.call('end_warm_up', { name: run }, signal).catch(() => undefined)
    },
  }
}

/** Submits a run. @param onOutput - gets what the cluster prints meanwhile */
function send(
  deps: JobsDeps,
  connection: Connection,
  params: Requests['submit'],
  onOutput: (text: string) => void,
): Promise<ResultOf<'submit'>> {
  const { terminal, signal } = deps
  return reconnecting(deps, connection.host, () =>
    connection.call('submit', params, signal, ({ output }) => onOutput(output)),
  ).catch((error: unknown) => {
    if (signal.aborted) terminal.warn('The job may have been submitted. Check with "muster jobs".')
    throw error
  })
}
