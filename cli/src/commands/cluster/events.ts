import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openCluster } from '../../clusters/cluster-control.ts'
import { type DeploymentSource, printEvents } from '../../clusters/watch-deployment.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

interface EventsOptions {
  readonly follow?: boolean
}

/** Poll interval for `--follow`. */
const POLL_INTERVAL_MS = 2000

/** `muster cluster events` */
export function addClusterEvents(parent: Command, host: CommandHost): void {
  const command = parent
    .command('events')
    .description('Show cluster events, oldest first')
    .argument('<cluster>', 'Cluster name or ID')
    .option('-f, --follow', 'Stream new events until Ctrl-C')
  command.action((reference: string, options: EventsOptions) =>
    host.run(command, (deps) => events(deps, reference, options)),
  )
}

async function events(deps: CliDeps, reference: string, { follow }: EventsOptions): Promise<ExitCode> {
  return await showEvents(deps, await openCluster(deps, reference), follow === true)
}

async function showEvents(deps: CliDeps, source: DeploymentSource, isFollowing: boolean): Promise<ExitCode> {
  const { terminal, clock, signal } = deps
  const known = await source.newEvents()
  if (known.length === 0 && !isFollowing) terminal.note('No events yet.')
  printEvents(deps, known)
  while (isFollowing) {
    await clock.sleep(POLL_INTERVAL_MS, signal)
    const more = await source.newEvents()
    if (more.length > 0) printEvents(deps, more)
  }
  return EXIT.done
}
