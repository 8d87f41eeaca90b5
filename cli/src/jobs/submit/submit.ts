import { basename } from 'node:path'
import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { CliError } from '../../cli-error.ts'
import type { CliDeps } from '../../deps.ts'
import { version } from '../../version.ts'
import type { BatchSystem } from '../cluster/batch-system.ts'
import { type Connection, reconnecting } from '../cluster/connection.ts'
import { htcondor } from '../cluster/htcondor.ts'
import { listLoginScripts } from '../cluster/local-connection.ts'
import { fits, formatWorkerSizes, parseWorkerSize } from '../cluster/resources.ts'
import type { Run, RunInfo } from '../cluster/runs.ts'
import { readSiteOptions, rememberCluster } from '../cluster/select-cluster.ts'
import { encodeList, formatAssignments, type HeadCall, headScript, RUNS_FOLDER } from '../cluster/shell.ts'
import { slurm } from '../cluster/slurm.ts'
import { upload } from '../cluster/transfer.ts'
import { projectOf, removeUpload, saveUpload, withFolderLock } from '../laptop/local-state.ts'
import { NEVER_COPIED } from '../laptop/project-files.ts'
import { readShell } from '../read-shell.ts'
import { type JobInput, shortHash, syncDataset } from './data.ts'
import type { JobStreams } from './job-streams.ts'
import type { JobPlan } from './plan-job.ts'
import { JobOptions, type RunRecord, readCommit, readRecord, saveRecord } from './run-record.ts'
import { formatIndexes, protectValues } from './sweep.ts'

/** What the login node has reported about its cluster. */
interface Site {
  readonly batch: BatchSystem
  /** Whether it is a cluster of Muster's. */
  readonly isManaged: boolean
  /** The folder of new runs, relative to the home. */
  readonly store: string
  /** The next step for a job that is too large, if the workers are known. */
  readonly sizeHint: string | undefined
}

/** A run keeps its own copy of these, so a newer CLI does not change a job that is waiting. */
const JOB_FILES = ['job.sh', 'common.sh', 'start.sh', 'task.sh', 's3.sh', 'supervise.py']
/** An upload that takes longer has a worker launched meanwhile. */
const WARM_UP_MS = 3000

/** Uploads a job's input, and submits it. @throws {CliError} */
export async function submitJob(
  deps: CliDeps,
  connection: Connection,
  planned: JobPlan,
  streams: JobStreams = { input: 'none' },
): Promise<Run> {
  const { host } = connection
  const folder = deps.environment.workingFolder
  const plan = await withSiteOptions(deps, host, planned)
  const { input, sweep, flags, directives, isNotebook = false } = plan
  const [site, record] = await Promise.all([prepare(deps, connection, plan), recordOf(deps, plan)])
  const submittedAt = deps.clock.now()
  const time = isoTime(submittedAt).slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-')
  const run = `${time}-${Buffer.from(deps.random.bytes(4)).toString('hex')}`
  const command = isNotebook
    ? 'notebook'
    : plan.argv.map((arg) => (arg === '{}' ? arg : quoteForDisplay(arg))).join(' ')
  const project = projectOf(deps, folder)
  const info: RunInfo = { project, folder, command: command.slice(0, 1000), isNotebook, submittedAt }
  const name = isNotebook
    ? 'notebook'
    : basename(folder)
        .replaceAll(/[^\w.-]/g, '_')
        .slice(0, 64) || 'muster'
  const request = { ...flags, name, array: sweep && formatIndexes(sweep), isInteractive: streams.input === 'session' }
  const { batch } = site
  const options = batch.submitOptions(request, directives)
  const files = filesOf(plan, streams)
    .set('batch.sh', readShell(batch.script))
    .set('info', `${JSON.stringify(info)}\n`)
    .set('run.json', `${JSON.stringify(record, undefined, 2)}\n`)

  await using warmUp = site.isManaged ? scheduleWarmUp(deps, connection, batch, run, plan) : undefined
  const reports = await withFolderLock(deps, folder, async () => {
    const calls: HeadCall[] = [['begin_run', run]]
    for (const [path, text] of files) calls.push(['put_file', path, Buffer.from(text).toString('base64')])
    if (input !== undefined) {
      calls.push(...(await uploadInput(deps, connection, input, site)))
      await saveUpload(deps, run, { folder, stamps: input.files.stamps })
    }
    warmUp?.skip()
    if (plan.retry !== undefined) calls.push(['continue_sweep', plan.retry.run])
    if (flags.installOn === 'login') calls.push(['set_up_here'])
    await saveRecord(deps, run, record)
    return await send(deps, connection, [...calls, ['submit', ...options]])
  })
  const job = reports.get('job') ?? ''
  if (/^\d{1,10}$/.test(job)) {
    const earlier = plan.retry && (await readRecord(deps, plan.retry.run))
    if (plan.retry && earlier) await saveRecord(deps, plan.retry.run, { ...earlier, retriedAs: job })
    await rememberCluster(deps, host, flags)
    return { name: run, job, hasFiles: input !== undefined }
  }
  await removeUpload(deps, run)
  if (reports.has('setup-failed'))
    throw new CliError(
      'setup-failed',
      `The job's software or data could not be set up on ${host}. It was not submitted`,
    )
  const { reason, hint } = batch.explainRejection(reports.get('rejected') ?? '', reports, site.sizeHint)
  const check = `Check ${batch.name} with: ${connection.formatCommand(batch.statusCommand)}`
  const mayBeRemoved = (await listLoginScripts(deps)).includes(host)
  throw new CliError('job-rejected', `${batch.name} on ${host} rejected the job: ${reason}`, {
    hint: hint ?? (mayBeRemoved ? `If you have removed the cluster, run "muster up". ${check}` : check),
  })
}

/** Adds the options that were last used on this cluster. */
async function withSiteOptions(deps: CliDeps, host: string, plan: JobPlan): Promise<JobPlan> {
  const { account, ...others } = await readSiteOptions(deps, host)
  const isCharged = account !== undefined && plan.flags.account === undefined && !plan.directives.options.has('account')
  if (isCharged) deps.terminal.note(`Using the account ${printable(account)}, as last time.`)
  return { ...plan, flags: { ...others, ...(isCharged && { account }), ...plan.flags } }
}

/** Finds what would fail anyway before anything is uploaded. */
async function prepare(deps: CliDeps, connection: Connection, { flags }: JobPlan): Promise<Site> {
  const { host } = connection
  const project = projectOf(deps, deps.environment.workingFolder)
  const reports = await connection.run(headScript(['prepare', project, flags.runsFolder ?? '']), deps.signal)
  const found = new Map(reports.map(([tag, text = '']) => [tag, printable(text)]))
  for (const [tag, text = ''] of reports) if (tag === 'notice') deps.terminal.warn(printable(text))
  if (!found.has('batch')) {
    throw new CliError('job-rejected', `${host} has neither Slurm nor HTCondor`, {
      hint: `Check that "sbatch" or "condor_submit" works in a login shell on ${host}. With another batch system, submit jobs there.`,
    })
  }
  const [missing, isManaged] = [found.get('missing'), found.has('managed')]
  if (missing !== undefined) {
    throw new CliError('job-rejected', `${host} has no ${missing}`, {
      hint: `Install ${missing} there, or ask its administrators to.`,
    })
  }
  if (found.has('unshared')) {
    throw new CliError('job-rejected', `The workers of ${host} do not share its home, which "muster run" needs`, {
      hint: isManaged
        ? `Give the cluster's definition a "home" and "users", and run "muster up".`
        : 'None of them has the FILESYSTEM_DOMAIN of this login node. Use another one, or condor_submit with file transfer.',
    })
  }
  if (found.has('bad-folder')) {
    throw new CliError('job-rejected', `Cannot keep runs in ${found.get('bad-folder')} on ${host}`, {
      hint: 'Choose a folder that you can write to and that all workers share with --runs-folder, or your home with "--runs-folder ."',
    })
  }
  const workers = reports.filter(([tag]) => tag === 'node').map(([, ...fields]) => parseWorkerSize(fields))
  const hint =
    workers.length === 0
      ? 'Slurm knows no workers yet. If the cluster has just started, try again in a minute.'
      : `Its workers have ${formatWorkerSizes(workers)}. Request less, or add a larger flavor to the cluster's definition.`
  if (workers.length > 0 && !workers.some((worker) => fits(flags, worker))) {
    const message = `No worker of ${host} is large enough for this job`
    if (isManaged) throw new CliError('job-rejected', message, { hint })
    // Another institution's pool may add workers, or pass jobs on to other pools.
    deps.terminal.warn(`${message}, so it may never start. They have ${printable(formatWorkerSizes(workers))}.`)
  }
  return {
    batch: found.get('batch') === 'htcondor' ? htcondor : slurm,
    isManaged,
    store: `${RUNS_FOLDER}${found.has('store') ? '/.store' : ''}`,
    sizeHint: isManaged ? hint : undefined,
  }
}

async function recordOf(deps: CliDeps, { argv, flags, variables, software, sweep }: JobPlan): Promise<RunRecord> {
  const commit = await readCommit(deps)
  const options = Object.fromEntries(Object.entries(flags).filter(([name]) => name in JobOptions.properties))
  return {
    muster: version,
    folder: deps.environment.workingFolder,
    command: argv,
    options: { ...options, env: Array.from(variables.plain, ([name, value]) => `${name}=${value}`) },
    ...(software.source !== undefined && { software: software.source }),
    ...(commit !== undefined && { commit }),
    ...(sweep !== undefined && { sweep }),
  }
}

/** Returns the files of the run's folder that `job.sh` reads. */
function filesOf(plan: JobPlan, streams: JobStreams): Map<string, string> {
  const { argv, input, sweep, directives } = plan
  const { plain, secrets } = plan.variables
  const endpoint = plain.get('AWS_ENDPOINT_URL_S3') ?? plain.get('AWS_ENDPOINT_URL')
  const variables = Array.from(plain, ([name, value]) => `${name}=${value}`)
  const settings = formatAssignments({
    command: sweep === undefined ? argv : protectValues(argv, sweep),
    variables,
    passed: [...plain.keys(), ...secrets.keys()],
    has_secrets: secrets.size > 0,
    has_files: input !== undefined,
    buckets: (input?.buckets ?? []).flatMap(({ name, location }) => [name, location, shortHash([endpoint, location])]),
    install_on: plan.flags.installOn,
    input: streams.input,
    columns: streams.columns,
    output_file: directives.outputFile,
    error_file: directives.errorFile,
    never_copied: NEVER_COPIED,
  })
  const files = new Map(JOB_FILES.map((name) => [name, readShell(name)])).set('settings.sh', settings)
  for (const [path, text] of plan.software.files) files.set(`software/${path}`, text)
  if (plan.hasSteps) files.set('has-steps', '')
  if (streams.input !== 'none') files.set('.muster-secrets/input', '')
  if (secrets.size > 0) {
    const revealed = Array.from(secrets, ([name, value]) => `${name}=${value.reveal()}`)
    files
      .set('head.sh', readShell('head.sh'))
      .set('.muster-secrets/variables', formatAssignments({ secrets: revealed }))
  }
  if (sweep !== undefined) {
    files.set('values', sweep.tasks.map(({ index, name, value }) => `${index} ${name} ${value}\0`).join(''))
    files.set('total', `${sweep.tasks.length}\n`)
  }
  return files
}

/** @returns the calls that give the input to a run */
async function uploadInput(deps: CliDeps, connection: Connection, input: JobInput, { store }: Site) {
  const { folder, files } = input
  const id = projectOf(deps, folder)
  const calls: HeadCall[] = [['copy_input', id, encodeList(files.stamps.keys())]]
  for (const dataset of input.datasets) calls.push(await syncDataset(deps, connection, dataset, store))
  await upload(deps, connection, { id, folder, files, target: `${store}/.uploads/${id}` })
  return calls
}

/** Requests a worker for the job unless `skip` is called soon. Disposing of it withdraws the request. It never fails. */
function scheduleWarmUp(
  { clock, signal }: CliDeps,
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
  const options = batch.submitOptions(
    { ...plan.flags, name: run, array: undefined },
    { options: new Map(sizes), ignored: [] },
  )
  const requested = clock
    .sleep(WARM_UP_MS, skipped.signal)
    .then(() => connection.run(headScript(['batch_warm_up', run, ...options]), signal))
    .catch(() => undefined)
  return {
    skip: () => skipped.abort(),
    async [Symbol.asyncDispose]() {
      skipped.abort()
      if (await requested) await connection.run(headScript(['batch_end_warm_up', run]), signal).catch(() => undefined)
    },
  }
}

/** Makes the calls of a submission, and shows their output. @returns the text of each other report, by its tag */
async function send(deps: CliDeps, connection: Connection, calls: readonly HeadCall[]): Promise<Map<string, string>> {
  const { terminal, signal } = deps
  const reports = new Map<string, string>()
  await reconnecting(deps, connection.host, () =>
    connection.stream(headScript(...calls), signal, ([tag, ...fields]) => {
      if (tag === 'output') terminal.relay('stderr', Buffer.from(`${fields.join('\t')}\n`))
      else if (reports.size < 10) reports.set(tag, fields.join(' '))
    }),
  ).catch((error: unknown) => {
    if (signal.aborted) terminal.warn('The job may have been submitted. Check with "muster jobs".')
    throw error
  })
  return reports
}
