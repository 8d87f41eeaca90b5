import { inOrderOfTime } from '@muster/clusters/status/log-order.ts'
import type { ClusterLogEntry } from '@muster/protocol/wire/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { agentSource } from '../agents/agent-source.ts'
import { addVia, type Via } from '../agents/with-agent.ts'
import { withCluster } from '../agents/with-cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { coordinatorSource, type DeploymentSource, logLines } from '../watch-deployment.ts'
import type { CliWorld } from '../world.ts'

interface EventsOptions {
  readonly follow?: boolean
  readonly via?: Via
}

/** Between two looks of `--follow`. */
const FOLLOW_MS = 2000

/** `muster cluster events` */
export function addClusterEvents(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('events'))
    .description('show what has happened to the machines of a cluster, oldest first')
    .argument('<cluster>', 'name or id')
    .option('-f, --follow', 'go on showing what happens until Ctrl-C')
  command.action((wanted: string, options: EventsOptions) =>
    host.run(command, (world) => events(world, wanted, options)),
  )
}

async function events(world: CliWorld, wanted: string, { follow, via }: EventsOptions): Promise<ExitCode> {
  const tell = (source: DeploymentSource) => showEvents(world, source, follow === true)
  return await withCluster(world, wanted, via, {
    agent: ({ client }) => tell(agentSource(client)),
    coordinator: (api, { id }) => tell(coordinatorSource(world, api, id, 0)),
  })
}

async function showEvents(world: CliWorld, source: DeploymentSource, isFollowing: boolean): Promise<ExitCode> {
  const { terminal, clock, signal } = world
  const known = await source.news()
  if (known.length === 0 && !isFollowing) terminal.note('Nothing has happened yet.')
  show(world, known)
  while (isFollowing) {
    await clock.sleep(FOLLOW_MS, signal)
    const more = await source.news()
    if (more.length > 0) show(world, more)
  }
  return EXIT.done
}

function show({ terminal }: CliWorld, entries: readonly ClusterLogEntry[]): void {
  const events = inOrderOfTime(entries)
  for (const entry of events) {
    terminal.print(`${terminal.paint('dim', entry.at.slice(0, 19).replace('T', ' '))}  ${logLines(entry)}`)
  }
  terminal.printJson({ events })
}
