import { digestText } from '@muster/contexts/context/digest.ts'
import { findContext as findStored } from '@muster/contexts/context/find-context.ts'
import { isSealed, sealText } from '@muster/contexts/context/seal.ts'
import { describeHeading } from '@muster/contexts/userdata/heading.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Context, ContextFormat } from '@muster/protocol/wire/contexts/contexts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { readNewPassphrase } from '../../auth/read-secret.ts'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import {
  type CheckedContext,
  checkContext,
  invalidContext,
  isValid,
  reportDiagnostics,
} from '../../contexts/check-context.ts'
import { findContext, parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { STANDARD_INPUT } from '../../files/text-file.ts'
import { sendToFollowers } from '../../machines/send-to-followers.ts'
import { requireRight } from '../../sharing/permissions.ts'

interface SaveOptions {
  readonly name: string
  readonly note?: string
  readonly description?: string
  readonly seal?: boolean
  readonly plain?: boolean
  readonly passphraseFile?: string
  readonly strict?: boolean
}

interface Body {
  readonly format: ContextFormat
  readonly body: string
}

const EXAMPLES = `
Examples:
  muster context save atlas.context --name atlas --note "more slots"
  muster context save atlas.context --name atlas --seal --passphrase-file pass.txt

This saves the context to your account. To list it publicly, use "muster market publish".
A sealed context is encrypted locally. Nobody can read it without the passphrase, including the coordinator.`

/** `muster context save` */
export function addContextSave(parent: Command, host: CommandHost): void {
  const command = parent
    .command('save')
    .description('Save a new version of a context, creating the context if needed')
    .argument('<file>', 'Context file, plain or gzipped ("-" for standard input); age-encrypted files are stored as is')
    .requiredOption('--name <name>', 'Context name; OWNER/NAME for a shared context that you can edit')
    .option('--note <text>', 'One-sentence summary of the changes')
    .option('--description <text>', "Context description (default: unchanged, or the file's heading for a new context)")
    .option('--seal', 'Encrypt the context with a passphrase')
    .option('--plain', 'Save unencrypted even though the previous version is sealed')
    .option('--passphrase-file <file>', 'Read the passphrase from the first line of a file ("-" for standard input)')
    .option('--strict', 'Treat warnings as errors')
    .addHelpText('after', EXAMPLES)
  command.action((file: string, options: SaveOptions) => host.run(command, (deps) => saveContext(deps, file, options)))
}

async function saveContext(deps: CliDeps, file: string, options: SaveOptions): Promise<ExitCode> {
  validateFlags(file, options)
  const { text, heading } = await usableContext(deps, file, options)
  const api = await openServer(deps)
  const current = await findCurrent(deps, api, options)
  rejectUnsealing(current, text, options)
  if (current?.latest.format === 'plain' && options.seal !== true && current.latest.digest === digestText(text)) {
    return report(deps, current, false)
  }
  const body = await bodyOf(deps, text, options)
  // A sealed context's heading is secret too, so it must not become the description.
  const description = heading === undefined || body.format === 'age' ? '' : describeHeading(heading)
  const stored = await store(deps, api, current, body, description, options)
  const exitCode = report(deps, stored, true)
  if (!isSealed(text)) await sendToFollowers(deps, api, stored, text)
  return exitCode
}

function validateFlags(file: string, options: SaveOptions): void {
  if (parseContextName(options.name).version !== undefined) {
    throw new CliError('usage', 'Version numbers are assigned by the coordinator', {
      hint: 'Omit @VERSION from the name.',
    })
  }
  if (options.seal === true && options.plain === true) {
    throw new CliError('usage', '--seal and --plain are mutually exclusive')
  }
  if (options.passphraseFile !== undefined && options.seal !== true) {
    throw new CliError('usage', '--passphrase-file requires --seal')
  }
  if (file === STANDARD_INPUT && options.passphraseFile === STANDARD_INPUT) {
    throw new CliError('usage', 'Standard input can only be read once')
  }
}

/** Reads the context to save, which must be valid or already sealed. */
async function usableContext(deps: CliDeps, file: string, options: SaveOptions): Promise<CheckedContext> {
  const context = await checkContext(deps, file, options)
  if (isSealed(context.text)) return context
  reportDiagnostics(deps, context)
  if (!isValid(context)) throw invalidContext(context)
  return context
}

/** @throws {CliError} not-found, not-allowed, usage - the change is not permitted on a shared context */
async function findCurrent(
  deps: CliDeps,
  api: ApiClient,
  { name, description }: SaveOptions,
): Promise<Context | undefined> {
  const reference = parseContextName(name)
  if (reference.owner === undefined) return findStored(api, reference, { signal: deps.signal })
  const context = await findContext(deps, api, reference)
  requireRight(context, 'edit')
  if (context.owner === undefined || description === undefined) return context
  throw new CliError('usage', 'Only the owner can change the description', { hint: 'Omit --description.' })
}

function rejectUnsealing(current: Context | undefined, text: string, options: SaveOptions): void {
  const staysReadable = options.seal !== true && options.plain !== true && !isSealed(text)
  if (current?.latest.format !== 'age' || !staysReadable) return
  throw new CliError('usage', `"${options.name}" is sealed, but this version would be saved unencrypted`, {
    hint: 'Add --seal to encrypt it, or --plain to let the coordinator read it.',
  })
}

async function bodyOf(deps: CliDeps, text: string, options: SaveOptions): Promise<Body> {
  if (options.seal !== true) return { format: isSealed(text) ? 'age' : 'plain', body: text }
  if (isSealed(text)) throw new CliError('usage', 'The file is already sealed', { hint: 'Omit --seal.' })
  const passphrase = await readNewPassphrase(deps, options.passphraseFile)
  deps.terminal.note('Sealing …')
  return { format: 'age', body: await sealText(text, passphrase) }
}

async function store(
  deps: CliDeps,
  api: ApiClient,
  current: Context | undefined,
  body: Body,
  ownDescription: string,
  { name, note = '', description }: SaveOptions,
): Promise<Context> {
  const call = { signal: deps.signal }
  if (current === undefined) {
    return (await api.contexts.create({ name, description: description ?? ownDescription, note, ...body }, call)).value
  }
  const { etag } = await api.contexts.get(current.id, call)
  const published = await api.contexts.saveVersion(current.id, { note, ...body }, etag, call)
  if (description === undefined || description === published.value.description) return published.value
  return (await api.contexts.change(current.id, { description }, published.etag, call)).value
}

function report(deps: CliDeps, context: Context, isNew: boolean): ExitCode {
  const { version, format } = context.latest
  const name = printable(referenceOf(context))
  const how = format === 'age' ? 'sealed' : 'readable by the coordinator'
  deps.terminal.print(isNew ? `Saved ${name}@${version} (${how}).` : `${name}@${version} is already up to date.`)
  deps.terminal.printJson({ context, isNew })
  return EXIT.done
}
