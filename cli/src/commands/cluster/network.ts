import { formatLink, type NetworkStatus } from '@muster/clusters/status/network-status.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openCluster } from '../../clusters/cluster-control.ts'
import { nextStepLines } from '../../clusters/format-status.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'

const HELP = `
The machines measure their own paths. LATENCY is the round-trip time, and PACKET SIZE is the largest IP packet that
gets through. For one machine's view, run "muster-agent network" on it.`

/** `muster cluster network` */
export function addClusterNetwork(parent: Command, host: CommandHost): void {
  const command = parent
    .command('network')
    .description("Show the network paths between a cluster's clouds, and what is blocked")
    .argument('<cluster>', 'Cluster name or ID')
    .addHelpText('after', HELP)
  command.action((reference: string) => host.run(command, (deps) => network(deps, reference)))
}

async function network(deps: CliDeps, reference: string): Promise<ExitCode> {
  const status = await (await openCluster(deps, reference)).network()
  deps.terminal.print([printable(status.summary), ...detailsOf(deps, status)].join('\n\n'))
  deps.terminal.printJson(status)
  return EXIT.done
}

function detailsOf({ terminal }: CliDeps, { type, links, problems }: NetworkStatus): readonly string[] {
  if (type !== 'wireguard') return []
  const rows = links.map(formatLink).map(({ clouds, path, latency, packetSize }) => [clouds, path, latency, packetSize])
  return [
    rows.length === 0
      ? 'No paths have been measured yet. That takes two running machines.'
      : formatTable(terminal, ['CLOUDS', 'PATH', 'LATENCY', 'PACKET SIZE'], rows),
    ...problems.map(({ reason, nextSteps }) =>
      [`${terminal.paint('yellow', 'problem:')} ${printable(reason)}`, ...nextStepLines(nextSteps)].join('\n'),
    ),
  ]
}
