import { resolve } from 'node:path'
import { findRun } from '@muster/jobs/cluster/runs.ts'
import { connectToCluster } from '@muster/jobs/cluster/select-cluster.ts'
import type { JobsDeps } from '@muster/jobs/deps.ts'
import { finishJob } from '@muster/jobs/results/finish.ts'
import { followJob } from '@muster/jobs/results/follow.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import { jobsDeps } from '../../jobs-deps.ts'
import { addClusterOption, addResultOptions, parseJobId } from './options.ts'
import { reportDetached } from './run.ts'

interface Flags {
  readonly cluster?: string
  readonly follow: boolean
  readonly task?: string
  readonly fetch?: boolean
  readonly out?: string
  readonly yes?: boolean
  readonly accept?: readonly string[]
  readonly allowWrite?: readonly string[]
  readonly discard?: boolean
}

/** `muster logs` */
export function addLogs(parent: Command, host: CommandHost): void {
  const task = new Option('--task <name>', 'Show the log of one task of a sweep, by its name or number')
  const command = addResultOptions(addClusterOption(parent.command('logs')))
    .argument('[job]', 'Job ID (default: the latest one from this folder)', parseJobId)
    .option('--no-follow', 'Print the output so far, without waiting for the job to end')
    .addOption(task.argParser(parseTaskName).conflicts(['fetch', 'out']))
    .option('--fetch', 'Only fetch the files that the job has written so far')
    .option('--out <path>', 'Folder for the results (default: the one that the job came from)')
    .option('--yes', 'Download very large results, and delete many files, without confirmation')
    .option('--discard', 'Give up the results that you have not accepted, and delete them on the cluster')
  command.action((job: string | undefined, flags: Flags) =>
    host.run(command, (deps) => logs(jobsDeps(deps), job, flags)),
  )
}

function parseTaskName(text: string): string {
  if (/^[\w.=-]{1,100}$/.test(text)) return text
  throw new InvalidArgumentError('Expected the name of a task, such as "a" for data/a.csv.')
}

async function logs(deps: JobsDeps, job: string | undefined, flags: Flags): Promise<ExitCode> {
  const { task, fetch, out: to, yes, accept, allowWrite, discard } = flags
  await using connection = await connectToCluster(deps, flags.cluster)
  const run = await findRun(deps, connection, job)
  const until = flags.follow ? 'end' : 'once'
  if (task !== undefined) {
    await followJob(deps, connection, run, { until, task })
    deps.terminal.printJson({ cluster: connection.host, job: run.job, task })
    return EXIT.done
  }
  const following = fetch === true ? undefined : followJob(deps, connection, run, { until })
  const status = await following?.catch(async (error: unknown) => {
    await reportDetached(deps, connection, run.job)
    throw error
  })
  const folder = to && resolve(deps.environment.workingFolder, to)
  return await finishJob(deps, connection, run, status ?? run.status, {
    to: folder,
    fetch,
    yes,
    accept,
    allowWrite,
    discard,
  })
}
