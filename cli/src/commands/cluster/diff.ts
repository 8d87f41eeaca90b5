import { compareDefinitions } from '@muster/clusters/definition/compare-definitions.ts'
import { changedContexts } from '@muster/clusters/deploy/changed-contexts.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import { requireCluster } from '../../clusters/definition-file.ts'
import { findCluster } from '../../clusters/find-cluster.ts'
import { differenceText } from '../../clusters/format-difference.ts'
import type { CommandHost } from '../../command-host.ts'
import { parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'

interface Side {
  readonly label: string
  readonly definition: ClusterDefinition
}

const EXAMPLES = `
Examples:
  muster cluster diff analysis                          # Changes in the latest version
  muster cluster diff alice/analysis@2 alice/analysis   # Changes since version 2 of a shared definition
  muster cluster diff alice/analysis --file mine.yaml   # Differences between that definition and your file

Exits with 0 if the definitions are identical and 2 if they differ.`

/** `muster cluster diff` */
export function addClusterDiff(parent: Command, host: CommandHost): void {
  const command = parent
    .command('diff')
    .description('Compare two versions of a cluster definition, or a version and a file')
    .argument('<cluster>', 'NAME or NAME@VERSION; OWNER/NAME for a shared or market definition')
    .argument('[other-cluster]', 'Definition to compare with (default: the previous version)')
    .option('--file <file>', 'Compare with a YAML or JSON file ("-" for standard input)')
    .addHelpText('after', EXAMPLES)
  command.action((name: string, other: string | undefined, { file }: { readonly file?: string }) =>
    host.run(command, (deps) => compare(deps, name, other, file)),
  )
}

async function compare(
  deps: CliDeps,
  name: string,
  other: string | undefined,
  file: string | undefined,
): Promise<ExitCode> {
  const { terminal } = deps
  const [from, to] = await sides(deps, await openServer(deps), name, other, file)
  const differences = compareDefinitions(from.definition, to.definition)
  const isEqual = differences.length === 0
  for (const difference of differences) terminal.print(differenceText(terminal, difference))
  if (isEqual) terminal.note(`${from.label} and ${to.label} define the same cluster.`)
  for (const [before, after] of changedContexts(from.definition, to.definition)) {
    terminal.note(
      `To see the effect on machines: muster context diff ${quoteForDisplay(before)} ${quoteForDisplay(after)} --plan`,
    )
  }
  terminal.printJson({ from: from.label, to: to.label, isEqual, differences })
  return isEqual ? EXIT.done : EXIT.differences
}

async function sides(
  deps: CliDeps,
  api: ApiClient,
  name: string,
  other: string | undefined,
  file: string | undefined,
): Promise<readonly [Side, Side]> {
  const { cluster, version } = await find(deps, api, name)
  const first = await stored(deps, api, cluster, version)
  if (file !== undefined) return [first, { label: file, definition: await requireCluster(deps, file) }]
  if (other !== undefined) {
    const second = await find(deps, api, other)
    return [first, await stored(deps, api, second.cluster, second.version)]
  }
  const all = await allItems((page) => api.clusters.listVersions(cluster.id, page), { signal: deps.signal })
  const before = all.find((one) => one.version < version)
  if (before === undefined) {
    throw new CliError('not-found', `${first.label} is the first version`, {
      hint: 'Specify another cluster, or a file with --file.',
    })
  }
  return [await stored(deps, api, cluster, before.version), first]
}

async function find(deps: CliDeps, api: ApiClient, input: string) {
  // Cluster references use the same syntax as context references.
  const reference = parseContextName(input)
  const cluster = await findCluster(deps, api, referenceOf(reference))
  return { cluster, version: reference.version ?? cluster.version }
}

async function stored(deps: CliDeps, api: ApiClient, cluster: Cluster, version: number): Promise<Side> {
  const { definition } =
    version === cluster.version ? cluster : await api.clusters.version(cluster.id, version, { signal: deps.signal })
  return {
    label: `${referenceOf(cluster)}@${version}`,
    definition: copyDefinition({ ...cluster, definition }),
  }
}
