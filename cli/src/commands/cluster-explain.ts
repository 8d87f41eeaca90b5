import { explainCluster, type ServiceExplanation } from '@muster/clusters/status/explain-cluster.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { addVia, type Via } from '../agents/with-agent.ts'
import { withCluster } from '../agents/with-cluster.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliWorld } from '../world.ts'

/** `muster cluster explain` */
export function addClusterExplain(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('explain'))
    .description('say why a cluster has so many machines, why not more, and what would change it')
    .argument('<cluster>', 'name or id')
  command.action((wanted: string, { via }: { readonly via?: Via }) =>
    host.run(command, (world) => explain(world, wanted, via)),
  )
}

async function explain(world: CliWorld, wanted: string, via: Via | undefined): Promise<ExitCode> {
  const { terminal, signal } = world
  const { definition, deployment } = await withCluster(world, wanted, via, {
    agent: async ({ view }) => view,
    coordinator: async (api, { id, definition }) => ({
      definition,
      deployment: await api.clusters.deployment(id, { signal }),
    }),
  })
  if (deployment.state !== 'running') {
    terminal.print(`It has no machines to explain: they ${deployment.state === 'ended' ? 'have ended' : 'are ending'}.`)
    terminal.printJson({ state: deployment.state, services: [] })
    return EXIT.done
  }
  const services = explainCluster(definition, deployment)
  terminal.print(services.map(textOf).join('\n\n'))
  terminal.printJson({ state: deployment.state, services })
  return EXIT.done
}

function textOf({ service, wanted, ready, waiting, starting, leaving, ...words }: ServiceExplanation): string {
  const counts = [
    `${countWords(wanted, 'machine')} wanted`,
    `${ready} ready`,
    ...(waiting === 0 ? [] : [`${waiting} waiting`]),
    ...(starting === 0 ? [] : [`${starting} starting`]),
    ...(leaving === 0 ? [] : [`${leaving} leaving`]),
  ]
  const part = (title: string, lines: readonly string[]) =>
    lines.length === 0 ? [] : [`  ${title}`, ...lines.map((line) => `    ${printable(line)}`)]
  return [
    `${service}: ${counts.join(', ')}`,
    ...part('Why so many', words.why),
    ...part('Why not more', words.obstacles),
    ...part('What would change it', words.ways),
  ].join('\n')
}
