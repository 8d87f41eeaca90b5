import { explainCluster, type ServiceExplanation } from '@muster/clusters/status/explain-cluster.ts'
import { formatCounts } from '@muster/clusters/status/state-counts.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openCluster } from '../../clusters/cluster-control.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster cluster explain` */
export function addClusterExplain(parent: Command, host: CommandHost): void {
  const command = parent
    .command('explain')
    .description("Explain a cluster's current size and what limits it")
    .argument('<cluster>', 'Cluster name or ID')
  command.action((desired: string) => host.run(command, (deps) => explain(deps, desired)))
}

async function explain(deps: CliDeps, desired: string): Promise<ExitCode> {
  const { terminal } = deps
  const control = await openCluster(deps, desired)
  const { definition } = control.cluster
  const deployment = await control.deployment()
  if (deployment.state !== 'running') {
    terminal.print(
      `Nothing to explain: the cluster's machines ${deployment.state === 'ended' ? 'have been terminated' : 'are being terminated'}.`,
    )
    terminal.printJson({ state: deployment.state, services: [] })
    return EXIT.done
  }
  const services = explainCluster(definition, deployment, deployment.status)
  terminal.print(services.map(textOf).join('\n\n'))
  terminal.printJson({ state: deployment.state, services })
  return EXIT.done
}

function textOf({ service, desired, counts: { ready = 0, ...others }, ...explanation }: ServiceExplanation): string {
  const counts = [`${formatCount(desired, 'machine')} desired`, `${ready} ready`, formatCounts(others)].filter(Boolean)
  const part = (title: string, lines: readonly string[]) =>
    lines.length === 0 ? [] : [`  ${title}`, ...lines.map((line) => `    ${printable(line)}`)]
  return [
    `${service}: ${counts.join(', ')}`,
    ...part('Reasons', explanation.why),
    ...part('Limited by', explanation.obstacles),
    ...part('What you can do', explanation.ways),
  ].join('\n')
}
