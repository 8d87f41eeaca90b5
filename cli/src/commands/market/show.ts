import { formatClusterReview } from '@muster/clusters/review/format-review.ts'
import { readClusterReview } from '@muster/clusters/review/read-review.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { readParameters } from '@muster/contexts/parameters/declarations.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { formatReview } from '@muster/contexts/review/format-review.ts'
import { reviewContext } from '@muster/contexts/review/review-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { isCluster, type MarketEntryDetails } from '@muster/protocol/wire/contexts/market.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { Option } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { DEFAULT_FACTS } from '../../contexts/default-facts.ts'
import { resourceJson, showPlan } from '../../contexts/format-plan.ts'
import { parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { collect } from '../../option-parsers.ts'
import { timeAgo } from '../../terminal/format-age.ts'
import { formatFields, formatTable } from '../../terminal/table.ts'
import { findEntry } from './find-entry.ts'
import { printLink } from './link.ts'

/** `muster market show` */
export function addMarketShow(parent: Command, host: CommandHost): void {
  const show = parent
    .command('show')
    .description("Show an entry's description, parameters and plan")
    .argument('<context>', 'OWNER/NAME or OWNER/NAME@VERSION')
    .option('--link', 'Print only a shareable link')
    .addOption(
      new Option('--set <name=value>', 'Put a non-secret parameter into the link (repeatable)')
        .argParser(collect)
        .default([])
        .implies({ link: true }),
    )
  show.action((name: string, { link, set }: { readonly link?: boolean; readonly set: readonly string[] }) =>
    host.run(show, (deps) => (link === true ? printLink(deps, name, set) : showEntry(deps, name))),
  )
}

async function showEntry(deps: CliDeps, name: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const reference = parseContextName(name)
  const { id } = await findEntry(deps, api, reference)
  const entry = await api.market.get(id, { signal: deps.signal })
  const { version = entry.version } = reference
  if (!entry.versions.includes(version)) {
    throw new CliError('not-found', `The market has no version ${version} of ${referenceOf(entry)}`, {
      hint: `Available versions: ${entry.versions.join(', ')}`,
    })
  }
  return isCluster(entry) ? await showCluster(deps, api, entry, version) : await showContext(deps, api, entry, version)
}

async function showCluster(
  deps: CliDeps,
  api: ApiClient,
  entry: MarketEntryDetails,
  version: number,
): Promise<ExitCode> {
  const stored = await api.clusters.version(entry.id, version, { signal: deps.signal })
  const definition = copyDefinition({ owner: entry.owner, definition: stored.definition })
  printHead(deps, entry, version)
  const rows = definition.services.map(({ name, kind, context = '' }) => [name, kind, context])
  deps.terminal.print(`\n${formatTable(deps.terminal, ['SERVICE', 'KIND', 'CONTEXT'], rows)}`)
  printDescription(deps, entry)
  const review = await readClusterReview(api, definition, { signal: deps.signal })
  const code = formatClusterReview(review)
  if (code !== undefined) deps.terminal.print(code)
  deps.terminal.print(`\nCreate your own copy: muster cluster new --from ${printable(referenceOf(entry))}`)
  deps.terminal.printJson({ entry, version, definition, review })
  return EXIT.done
}

async function showContext(
  deps: CliDeps,
  api: ApiClient,
  entry: MarketEntryDetails,
  version: number,
): Promise<ExitCode> {
  const { signal } = deps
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
  printHead(deps, entry, version)
  if (parameters.length > 0) {
    const rows = parameters.map((one) => [one.name, one.isRequired ? 'yes' : 'no', one.default ?? '', one.description])
    deps.terminal.print(`\n${formatTable(deps.terminal, ['PARAMETER', 'REQUIRED', 'DEFAULT', 'DESCRIPTION'], rows)}`)
  }
  printDescription(deps, entry)
  if (plan !== undefined) {
    deps.terminal.print('\nChanges on a generic machine:')
    showPlan(deps, plan)
  }
  const review = reviewContext(document, { facts: DEFAULT_FACTS, isPublic: true })
  const code = formatReview(review)
  if (code !== undefined) deps.terminal.print(code)
  deps.terminal.printJson({
    entry,
    version,
    versions,
    parameters,
    resources: (plan?.resources ?? []).map(resourceJson),
    review,
  })
  return EXIT.done
}

function printHead(deps: CliDeps, entry: MarketEntryDetails, version: number): void {
  deps.terminal.print(
    formatFields(deps.terminal, [
      ['name', referenceOf(entry)],
      ['summary', entry.summary],
      ['tags', entry.tags.join(', ') || undefined],
      ['license', entry.license],
      ['official', entry.isOfficial ? 'yes' : undefined],
      ['stars', String(entry.stars)],
      ['version', String(version)],
      ['latest', `${entry.version}, published ${timeAgo(deps, entry.publishedAt)}`],
    ]),
  )
}

function printDescription(deps: CliDeps, { description }: MarketEntryDetails): void {
  if (description !== '') deps.terminal.print(`\n${description.split('\n').map(printable).join('\n')}`)
}
