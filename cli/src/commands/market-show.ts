import { copyDefinition } from '@muster/clusters/definition/copy-definition.ts'
import { deprecationWords } from '@muster/contexts/market/notice-words.ts'
import { usageWords } from '@muster/contexts/market/usage-words.ts'
import { readParameters } from '@muster/contexts/parameters/declarations.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { isCluster, type MarketEntryDetails } from '@muster/protocol/wire/market.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { DEFAULT_FACTS } from '../default-facts.ts'
import { findEntry } from '../market.ts'
import { openServer } from '../server.ts'
import { resourceJson, showPlan } from '../shown-plan.ts'
import { parseContextName } from '../stored-context.ts'
import { formatFields, formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster market show` */
export function addMarketShow(parent: Command, host: CommandHost): void {
  const show = parent
    .command('show')
    .description('show what an entry is for, what it asks for, and what it does')
    .argument('<context>', 'OWNER/NAME, or OWNER/NAME@VERSION')
  show.action((name: string) => host.run(show, (world) => showEntry(world, name)))
}

async function showEntry(world: CliWorld, name: string): Promise<ExitCode> {
  const api = await openServer(world)
  const wanted = parseContextName(name)
  const { id } = await findEntry(world, api, wanted)
  const entry = await api.market.get(id, { signal: world.signal })
  const { version = entry.version } = wanted
  if (!entry.versions.includes(version)) {
    throw new CliError('not-found', `The market has no version ${version} of ${referenceOf(entry)}`, {
      hint: `It has: ${entry.versions.join(', ')}`,
    })
  }
  return isCluster(entry)
    ? await showCluster(world, api, entry, version)
    : await showContext(world, api, entry, version)
}

async function showCluster(
  world: CliWorld,
  api: ApiClient,
  entry: MarketEntryDetails,
  version: number,
): Promise<ExitCode> {
  const stored = await api.clusters.version(entry.id, version, { signal: world.signal })
  const definition = copyDefinition({ owner: entry.owner, definition: stored.definition })
  printHead(world, entry, version)
  const rows = definition.services.map(({ name, kind, context = '' }) => [name, kind, context])
  world.terminal.print(`\n${formatTable(world.terminal, ['SERVICE', 'KIND', 'CONTEXT'], rows)}`)
  printDescription(world, entry)
  world.terminal.print(
    `\nMake your own: muster cluster clone ${printable(referenceOf(entry))} ${printable(entry.name)}`,
  )
  if (entry.versions.length > 1) {
    world.terminal.print(`See what is new: muster cluster diff ${printable(referenceOf(entry))}`)
  }
  world.terminal.printJson({ entry, version, definition })
  return EXIT.done
}

async function showContext(
  world: CliWorld,
  api: ApiClient,
  entry: MarketEntryDetails,
  version: number,
): Promise<ExitCode> {
  const { signal } = world
  const { id } = entry
  const versions = await allItems((page) => api.contexts.listVersions(id, page), { signal })
  const { body } = await api.contexts.version(id, version, { signal })
  const document = decodeContext(body)
  const { plan } = planContext(document, DEFAULT_FACTS)
  const parameters = readParameters(document).parameters.map(
    ({ key, description, isRequired = false, default: value }) => ({
      name: key,
      description,
      isRequired,
      default: value,
    }),
  )
  printHead(world, entry, version)
  if (parameters.length > 0) {
    const rows = parameters.map((one) => [one.name, one.isRequired ? 'yes' : 'no', one.default ?? '', one.description])
    world.terminal.print(`\n${formatTable(world.terminal, ['ASKS FOR', 'REQUIRED', 'DEFAULT', 'MEANING'], rows)}`)
  }
  printDescription(world, entry)
  if (plan !== undefined) {
    world.terminal.print('\nOn a machine of no special kind it does this:')
    showPlan(world, plan)
  }
  world.terminal.printJson({
    entry,
    version,
    versions,
    parameters,
    resources: (plan?.resources ?? []).map(resourceJson),
  })
  return EXIT.done
}

function printHead(world: CliWorld, entry: MarketEntryDetails, version: number): void {
  world.terminal.print(
    formatFields(world.terminal, [
      ['name', referenceOf(entry)],
      ['for', entry.summary],
      ['deprecated', entry.deprecation && deprecationWords(entry.deprecation)],
      ['tags', entry.tags.join(', ') || undefined],
      ['license', entry.license],
      ['official', entry.isOfficial ? 'yes' : undefined],
      ['stars', String(entry.stars)],
      ['used by', entry.usage && usageWords(entry.usage)],
      ['version', String(version)],
      ['latest', `${entry.version}, published ${timeAgo(world, entry.publishedAt)}`],
    ]),
  )
}

function printDescription(world: CliWorld, { description }: MarketEntryDetails): void {
  if (description !== '') world.terminal.print(`\n${description.split('\n').map(printable).join('\n')}`)
}
