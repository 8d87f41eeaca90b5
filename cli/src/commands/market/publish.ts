import { readOwnEntry } from '@muster/contexts/context/find-entry.ts'
import { checkPrivateValues, parameterizePrivateValues } from '@muster/contexts/market/parameterize-private-values.ts'
import { formatPrivateValue } from '@muster/contexts/market/private-values.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import {
  type Appearance,
  Category,
  ENTRY_KINDS,
  EntryIcon,
  type Publication,
} from '@muster/protocol/wire/contexts/market.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Command, Option } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { readTextFile } from '../../files/text-file.ts'
import { collect } from '../../option-parsers.ts'
import { findPublishable, type Publishable } from './find-entry.ts'

interface PublishOptions extends Partial<Appearance> {
  readonly summary?: string
  readonly license?: string
  readonly tag: readonly string[]
  readonly descriptionFile?: string
  readonly openValues?: boolean
  readonly asIs?: boolean
  readonly kind: string
}

const MAX_DESCRIPTION_BYTES = 100_000
const EXAMPLES = `
Examples:
  muster market publish atlas --summary "Desktop with ATLAS software" --license MIT --tag atlas
  muster market publish atlas --title "ATLAS desktop" --category desktops --icon atom
  muster market publish atlas@4 --description-file README.md
  muster market publish atlas --open-values
  muster market publish analysis --kind cluster --license MIT

Every user of the coordinator can read published entries. The context is first scanned for passwords, keys and
private addresses. --open-values replaces each with a parameter that users of the context provide themselves.`

/** `muster market publish` */
export function addMarketPublish(parent: Command, host: CommandHost): void {
  const command = parent
    .command('publish')
    .description('Publish a version of a context to the market')
    .argument('<context>', 'NAME or NAME@VERSION')
    .option('--title <text>', 'Title on the card (default: unchanged, or the name)')
    .addOption(new Option('--category <name>', 'Category').choices(Category.enum))
    .addOption(new Option('--icon <name>', 'Icon on the card').choices(EntryIcon.enum))
    .option('--summary <text>', "One-sentence summary (default: unchanged, or the context's description)")
    .option('--license <name>', 'License, such as Apache-2.0; required the first time')
    .option('--tag <tag>', 'Search tag (repeatable; default: unchanged)', collect, [])
    .option('--description-file <file>', 'Markdown description file ("-" for standard input; default: unchanged)')
    .option('--open-values', 'Replace private values with parameters and save a new version first')
    .option('--as-is', 'Publish even if private values are detected')
    .addOption(
      new Option('--kind <kind>', "What to publish; a cluster's contexts must already be published")
        .choices(ENTRY_KINDS)
        .default('context'),
    )
    .addHelpText('after', EXAMPLES)
  command.action((name: string, options: PublishOptions) => host.run(command, (deps) => publish(deps, name, options)))
}

async function publish(deps: CliDeps, input: string, options: PublishOptions): Promise<ExitCode> {
  if (options.openValues === true && options.asIs === true) {
    throw new CliError('usage', '--open-values and --as-is are mutually exclusive')
  }
  if (options.openValues === true && options.kind === 'cluster') {
    const hint = 'Remove the private values from the definition, or add --as-is to publish them anyway.'
    throw new CliError('usage', 'Cluster definitions do not support parameters', { hint })
  }
  const api = await openServer(deps)
  const reference = parseContextName(input)
  const resource = await findPublishable(deps, api, reference, options.kind === 'cluster')
  // Validate the listing first, so that a failure does not leave a newly saved version behind.
  const listing = await readListing(deps, api, resource, options)
  const requestedVersion = reference.version ?? resource.version
  const version =
    options.openValues === true ? await openVersion(deps, api, resource, requestedVersion) : requestedVersion
  const isAllPublic = options.asIs === true || options.openValues === true
  const entry = await api.market.publish(resource.id, { version, ...listing, isAllPublic }, { signal: deps.signal })
  deps.terminal.print(`Published ${printable(referenceOf(entry))}@${version} to the market.`)
  deps.terminal.printJson({ entry, version })
  return EXIT.done
}

/** Builds the listing from the flags, falling back to the existing entry. @throws {CliError} usage, bad-file */
async function readListing(
  deps: CliDeps,
  api: ApiClient,
  resource: Publishable,
  options: PublishOptions,
): Promise<Omit<Publication, 'version'>> {
  const { signal } = deps
  const before = await readOwnEntry(api, resource, { signal })
  const summary = options.summary ?? before?.summary ?? resource.description.split('\n')[0]?.slice(0, 200) ?? ''
  const license = options.license ?? before?.license
  if (summary === '') throw new CliError('usage', 'A summary is required', { hint: 'Add --summary "one sentence".' })
  if (license === undefined) {
    const hint = 'Add --license, for example --license Apache-2.0.'
    throw new CliError('usage', 'A license is required', { hint })
  }
  const file = options.descriptionFile
  const description =
    file === undefined ? (before?.description ?? '') : await readTextFile(deps.terminal, file, MAX_DESCRIPTION_BYTES)
  const { title, category, icon } = options
  return {
    ...withoutUndefined({ title, category, icon }),
    summary,
    license,
    description,
    tags: options.tag.length > 0 ? [...options.tag] : (before?.tags ?? []),
  }
}

/**
 * Saves a new version with private values replaced by parameters. Does nothing if there are no private values.
 *
 * @returns the version to publish
 * @throws {CliError} invalid-context - a value cannot be replaced; usage - this is not the latest version
 */
async function openVersion(deps: CliDeps, api: ApiClient, { id, name }: Publishable, version: number): Promise<number> {
  const { signal } = deps
  const { body, format } = await api.contexts.version(id, version, { signal })
  // A sealed version passes through, and the coordinator rejects it with a reason.
  if (format !== 'plain' || checkPrivateValues(body).length === 0) return version
  const { text, left } = parameterizePrivateValues(body)
  if (left.length > 0) {
    deps.terminal.report(left.map(formatPrivateValue).join('\n'), {
      privateValues: left.map((value) => ({ line: value.line, kind: value.kind, name: value.name })),
    })
    throw new CliError('invalid-context', 'These values cannot be replaced with parameters', {
      hint: 'Remove them from the context, save it with "muster context save", and try again.',
    })
  }
  const { value, etag } = await api.contexts.get(id, { signal })
  if (value.latest.version !== version) {
    const hint = `Publish the latest version (${value.latest.version}), or remove the values manually.`
    throw new CliError('usage', 'Private values can only be replaced with parameters in the latest version', { hint })
  }
  const note = `version ${version} with private values replaced by parameters`
  const saved = await api.contexts.saveVersion(id, { format: 'plain', body: text, note }, etag, { signal })
  const { latest } = saved.value
  deps.terminal.note(`Saved ${printable(name)}@${latest.version} with private values replaced by parameters.`)
  return latest.version
}
