import { basename } from 'node:path'
import { endOf, formatState } from '@muster/jobs/cluster/job-status.ts'
import { type ListedRun, listRuns } from '@muster/jobs/cluster/runs.ts'
import { connectToCluster, formatJobCommand } from '@muster/jobs/cluster/select-cluster.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { timeAgo } from '../../terminal/format-age.ts'
import { formatTable } from '../../terminal/table.ts'
import { addClusterOption } from './options.ts'

interface Flags {
  readonly cluster?: string
  readonly all?: boolean
}

/** Older jobs are listed only while they are running or have results to fetch. */
const RECENT = 10

/** `muster jobs` */
export function addJobs(parent: Command, host: CommandHost): void {
  const command = addClusterOption(parent.command('jobs')).option(
    '--all',
    'Include older jobs whose results were fetched',
  )
  command.action((flags: Flags) => host.run(command, (deps) => list(deps, flags)))
}

/** Returns one row for each state that the jobs which a run has submitted are in. */
function formatChildren({ status }: ListedRun): readonly string[][] {
  return Array.from(
    Map.groupBy(status.children ?? [], ({ state }) => state),
    ([state, children]) => {
      const jobs = [...new Set(children.map(({ job }) => job))]
      return [
        '',
        state.toLowerCase(),
        '',
        '',
        `submitted by it: ${jobs.slice(0, RECENT).join(', ')}${jobs.length > RECENT ? ', …' : ''}`,
      ]
    },
  )
}

async function list(deps: CliDeps, { cluster, all = false }: Flags): Promise<ExitCode> {
  const { terminal } = deps
  await using connection = await connectToCluster(deps, cluster)
  const { host } = connection
  const runs = (await listRuns(deps, connection)).filter(
    ({ status, hasFiles }, index) => all || index < RECENT || hasFiles || endOf(status) === undefined,
  )
  const hasResults = ({ hasFiles, status }: ListedRun) => hasFiles && endOf(status) !== undefined
  terminal.printJson({
    cluster: host,
    jobs: runs.map((run) => ({
      job: run.job,
      state: run.status.state,
      exitCode: endOf(run.status)?.exitCode,
      node: run.status.node,
      tasks: run.status.tasks,
      children: run.status.children,
      folder: run.folder,
      command: run.command,
      submittedAt: isoTime(run.submittedAt),
      hasResults: hasResults(run),
    })),
  })
  if (runs.length === 0) {
    terminal.print(`You have no jobs on ${host}. Start one with: muster run -- COMMAND`)
    return EXIT.done
  }
  const rows = runs.flatMap((run) => [
    [
      run.job,
      `${formatState(run.status)}${hasResults(run) ? ' *' : ''}`,
      timeAgo(deps, isoTime(run.submittedAt)),
      basename(run.folder),
      run.command,
    ],
    ...formatChildren(run),
  ])
  terminal.print(formatTable(terminal, ['JOB', 'STATE', 'SUBMITTED', 'FOLDER', 'COMMAND'], rows))
  if (runs.some(hasResults)) terminal.note(`* Not fetched yet. Run: ${await formatJobCommand(deps, host, 'logs JOB')}`)
  return EXIT.done
}
