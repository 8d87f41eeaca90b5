import { compareDefinitions } from '@muster/clusters/definition/compare-definitions.ts'
import { copyDefinition } from '@muster/clusters/definition/copy-definition.ts'
import { changedContexts } from '@muster/clusters/deploy/changed-contexts.ts'
import { shellWord } from '@muster/contexts/bootstrap/shell-quote.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import { findCluster, requireCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { differenceText } from '../difference-text.ts'
import { openServer } from '../server.ts'
import { parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

interface Side {
  readonly label: string
  readonly definition: ClusterDefinition
}

const EXAMPLES = `
Examples:
  muster cluster diff farm                              what the latest version has changed
  muster cluster diff alice/farm@2 alice/farm           what came since version 2 of somebody else's
  muster cluster diff alice/farm --file mine.yaml       how your file differs from it

Exit code 0: equal; 2: different.`

/** `muster cluster diff` */
export function addClusterDiff(parent: Command, host: CommandHost): void {
  const command = parent
    .command('diff')
    .description('compare two versions of a definition, or a version with a file: services, machines, contexts, clouds')
    .argument('<cluster>', 'NAME, or NAME@VERSION; OWNER/NAME when it is shared with you, or in the market')
    .argument('[other-cluster]', 'the same; without it and --file, the version before the first is compared')
    .option('--file <file>', 'compare with this file, YAML or JSON; "-" is standard input')
    .addHelpText('after', EXAMPLES)
  command.action((name: string, other: string | undefined, { file }: { readonly file?: string }) =>
    host.run(command, (world) => compare(world, name, other, file)),
  )
}

async function compare(
  world: CliWorld,
  name: string,
  other: string | undefined,
  file: string | undefined,
): Promise<ExitCode> {
  const { terminal } = world
  const [from, to] = await sides(world, await openServer(world), name, other, file)
  const differences = compareDefinitions(from.definition, to.definition)
  const isEqual = differences.length === 0
  for (const difference of differences) terminal.print(differenceText(terminal, difference))
  if (isEqual) terminal.note(`Clusters of ${from.label} and ${to.label} are the same.`)
  for (const [before, after] of changedContexts(from.definition, to.definition)) {
    terminal.note(`What it changes on machines: muster context diff ${shellWord(before)} ${shellWord(after)} --plan`)
  }
  terminal.printJson({ from: from.label, to: to.label, isEqual, differences })
  return isEqual ? EXIT.done : EXIT.differences
}

async function sides(
  world: CliWorld,
  api: ApiClient,
  name: string,
  other: string | undefined,
  file: string | undefined,
): Promise<readonly [Side, Side]> {
  const { cluster, version } = await find(world, api, name)
  const first = await stored(world, api, cluster, version)
  if (file !== undefined) return [first, { label: file, definition: await requireCluster(world, file) }]
  if (other !== undefined) {
    const second = await find(world, api, other)
    return [first, await stored(world, api, second.cluster, second.version)]
  }
  const all = await allItems((page) => api.clusters.listVersions(cluster.id, page), { signal: world.signal })
  const before = all.find((one) => one.version < version)
  if (before === undefined) {
    throw new CliError('not-found', `${first.label} is the first version`, {
      hint: 'Name another cluster, or a file with --file.',
    })
  }
  return [await stored(world, api, cluster, before.version), first]
}

async function find(world: CliWorld, api: ApiClient, input: string) {
  // The names of clusters are written like those of contexts.
  const wanted = parseContextName(input)
  const cluster = await findCluster(world, api, referenceOf(wanted))
  return { cluster, version: wanted.version ?? cluster.version }
}

async function stored(world: CliWorld, api: ApiClient, cluster: Cluster, version: number): Promise<Side> {
  const { definition } =
    version === cluster.version ? cluster : await api.clusters.version(cluster.id, version, { signal: world.signal })
  return {
    label: `${referenceOf(cluster)}@${version}`,
    definition: copyDefinition({ ...cluster, definition }),
  }
}
