import { endOf } from '@muster/jobs/cluster/job-status.ts'
import { findRun, type ListedRun } from '@muster/jobs/cluster/runs.ts'
import { connectToCluster, formatJobCommand } from '@muster/jobs/cluster/select-cluster.ts'
import { updateUnfetched } from '@muster/jobs/laptop/unfetched.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { addClusterOption, parseJobId } from './options.ts'

/** `muster cancel` */
export function addCancel(parent: Command, host: CommandHost): void {
  const command = addClusterOption(parent.command('cancel')).argument(
    '<job...>',
    'Job IDs',
    (text, previous: readonly string[] = []) => [...previous, parseJobId(text)],
  )
  command.action((jobs: readonly string[], { cluster }: { readonly cluster?: string }) =>
    host.run(command, (deps) => cancel(deps, jobs, cluster)),
  )
}

async function cancel(deps: CliDeps, jobs: readonly string[], cluster: string | undefined): Promise<ExitCode> {
  const { terminal } = deps
  await using connection = await connectToCluster(deps, cluster)
  const runs: ListedRun[] = []
  for (const job of jobs) runs.push(await findRun(deps, connection, job))
  const canceled: string[] = []
  for (const { job, name, status, hasFiles } of runs) {
    const end = endOf(status)
    if (end !== undefined) {
      terminal.print(`Job ${job} has already ended: it ${end.message}.`)
      continue
    }
    await updateUnfetched(deps, name, { isCanceled: true })
    const children = await connection.call('cancel_run', { name }, deps.signal)
    canceled.push(job)
    terminal.print(
      `Canceled job ${job}${children === 0 ? '' : `, and ${formatCount(children, 'job')} that it had submitted`}.`,
    )
    if (hasFiles)
      terminal.note(
        `To fetch what it has written, run: ${await formatJobCommand(deps, connection.host, `logs ${job}`)}`,
      )
  }
  terminal.printJson({ cluster: connection.host, canceled })
  return EXIT.done
}
