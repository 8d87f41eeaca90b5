import { readOwnEntry } from '@muster/contexts/context/find-entry.ts'
import { checkPrivateValues, openPrivateValues } from '@muster/contexts/market/open-values.ts'
import { privateValueWords } from '@muster/contexts/market/private-values.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Publication } from '@muster/protocol/wire/market.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { findOwnThing, type OwnThing } from '../market.ts'
import { openServer } from '../server.ts'
import { parseContextName } from '../stored-context.ts'
import { readBytes } from '../text-file.ts'
import type { CliWorld } from '../world.ts'

interface PublishOptions {
  readonly summary?: string
  readonly license?: string
  readonly tag: readonly string[]
  readonly description?: string
  readonly openValues?: boolean
  readonly asIs?: boolean
  readonly cluster?: boolean
}

const MAX_DESCRIPTION_BYTES = 100_000
const EXAMPLES = `
Examples:
  muster market publish atlas --summary "Desktop with the software of ATLAS" --license MIT --tag atlas
  muster market publish atlas@4 --description README.md
  muster market publish atlas --open-values
  muster market publish farm --cluster --license MIT

Everybody with an account at the coordinator can read what is published. Passwords, keys and private addresses are found before:
with --open-values a parameter takes the place of each, and whoever uses the context is asked for it.`

/** `muster market publish` */
export function addMarketPublish(parent: Command, host: CommandHost): void {
  const command = parent
    .command('publish')
    .description('let everybody find and use a version of a context')
    .argument('<context>', 'NAME, or NAME@VERSION')
    .option('--summary <text>', 'what it is for, in one sentence (default: as before, then its description)')
    .option('--license <name>', 'under which license others may use it, such as Apache-2.0; needed once')
    .option('--tag <tag>', 'a word by which it is found; may be repeated (default: as before)', collect, [])
    .option('--description <file>', 'Markdown that explains it; "-" is standard input (default: as before)')
    .option('--open-values', 'put parameters in the place of private values, and save that as a new version first')
    .option('--as-is', 'publish the private values that were found, too')
    .option('--cluster', 'publish the definition of a cluster; its contexts have to be published before')
    .addHelpText('after', EXAMPLES)
  command.action((name: string, options: PublishOptions) => host.run(command, (world) => publish(world, name, options)))
}

function collect(value: string, before: readonly string[]): readonly string[] {
  return [...before, value]
}

async function publish(world: CliWorld, input: string, options: PublishOptions): Promise<ExitCode> {
  if (options.openValues === true && options.asIs === true) {
    throw new CliError('usage', '--open-values and --as-is exclude each other')
  }
  if (options.openValues === true && options.cluster === true) {
    const hint = 'Take private values out of it, or add --as-is when everybody may know them.'
    throw new CliError('usage', 'The definition of a cluster has no parameters', { hint })
  }
  const api = await openServer(world)
  const wanted = parseContextName(input)
  const thing = await findOwnThing(world, api, wanted, options.cluster === true)
  // First, since it may refuse: nothing is saved then.
  const words = await readWords(world, api, thing, options)
  const wish = wanted.version ?? thing.version
  const version = options.openValues === true ? await openVersion(world, api, thing, wish) : wish
  const isAllPublic = options.asIs === true || options.openValues === true
  const entry = await api.market.publish(thing.id, { version, ...words, isAllPublic }, { signal: world.signal })
  world.terminal.print(`Everybody can use ${printable(referenceOf(entry))}@${version} now.`)
  world.terminal.printJson({ entry, version })
  return EXIT.done
}

/** What is said about the context: the options, then what was said before. @throws {CliError} usage, bad-file */
async function readWords(
  world: CliWorld,
  api: ApiClient,
  thing: OwnThing,
  options: PublishOptions,
): Promise<Omit<Publication, 'version'>> {
  const { signal } = world
  const before = await readOwnEntry(api, thing, { signal })
  const summary = options.summary ?? before?.summary ?? thing.description.split('\n')[0]?.slice(0, 200) ?? ''
  const license = options.license ?? before?.license
  if (summary === '') throw new CliError('usage', 'What is it for?', { hint: 'Add --summary "one sentence".' })
  if (license === undefined) {
    const hint = 'Add --license, for example --license Apache-2.0.'
    throw new CliError('usage', 'Under which license may others use it?', { hint })
  }
  const file = options.description
  const bytes = file === undefined ? undefined : await readBytes(world.terminal, file, MAX_DESCRIPTION_BYTES)
  const description = bytes === undefined ? (before?.description ?? '') : new TextDecoder().decode(bytes)
  return { summary, license, description, tags: options.tag.length > 0 ? [...options.tag] : (before?.tags ?? []) }
}

/**
 * Saves a version in which parameters take the places of private values; what has none stays as it is.
 *
 * @returns the number of the version to publish
 * @throws {CliError} invalid-context - where no parameter can be; usage - it is not the latest version
 */
async function openVersion(world: CliWorld, api: ApiClient, { id, name }: OwnThing, version: number): Promise<number> {
  const { signal } = world
  const { body, format } = await api.contexts.version(id, version, { signal })
  // The coordinator says why not.
  if (format !== 'plain' || checkPrivateValues(body).length === 0) return version
  const { text, left } = openPrivateValues(body)
  if (left.length > 0) {
    world.terminal.say(left.map(privateValueWords).join('\n'), {
      privateValues: left.map((value) => ({ line: value.line, kind: value.kind, name: value.name })),
    })
    throw new CliError('invalid-context', 'No parameter can take the place of these values', {
      hint: 'Take them out of the text, publish that with "muster context publish", and try again.',
    })
  }
  const { value, etag } = await api.contexts.get(id, { signal })
  if (value.latest.version !== version) {
    const hint = `Publish the latest, ${value.latest.version}, or take the values out by hand.`
    throw new CliError('usage', 'Only the latest version can be saved with parameters', { hint })
  }
  const note = `as ${version}, with parameters for private values`
  const saved = await api.contexts.publish(id, { format: 'plain', body: text, note }, etag, { signal })
  const { latest } = saved.value
  world.terminal.note(`Saved ${printable(name)}@${latest.version}, with parameters for private values.`)
  return latest.version
}
