import {
  checkUserDataSize,
  compressUserData,
  renderUserData,
  USER_DATA_FORMATS,
  type UserDataFormat,
} from '@muster/contexts/bootstrap/user-data.ts'
import { isLoopback } from '@muster/protocol/api/pinned-url.ts'
import { DEFAULT_CHANNEL } from '@muster/protocol/wire/releases/release-manifest.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Command, Option } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import { withParameterOptions } from '../../contexts/parameters.ts'
import { chooseRelease, filledContext, type UserDataFlags } from '../../contexts/user-data.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile, writeNewFile } from '../../files/new-file.ts'
import { rememberSecretFile } from '../../files/secret-files.ts'
import { collect } from '../../option-parsers.ts'

interface UserDataOptions extends UserDataFlags {
  readonly format: UserDataFormat | 'plain'
  readonly mirror: readonly string[]
  readonly gzip?: boolean
  readonly out?: string
}

const EXAMPLES = `
Examples:
  muster context user-data                           # Install the agent and show a PIN
  muster context user-data atlas@2 --out user-data   # Install the agent and apply a stored context
  muster context user-data pool --format plain --set workers=8   # Only the context, for an old CernVM image
  muster context user-data ./atlas.context --gzip --out user-data.gz
  muster context user-data --format script

The argument is read as a file if it is "-", ends in ".context" or ".yaml", or contains a slash. Anything else names a stored
context, as does OWNER/NAME if no such file exists.

Pass the output as user-data to a stock image with cloud-init, or run the script as root. All users of the machine
and the cloud's administrators can read user-data, so prefer pairing for contexts that contain secrets.`

/** `muster context user-data` */
export function addContextUserData(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('user-data'))
    .description('Generate user-data that installs the agent on a stock image')
    .argument('[context]', 'Context to include: NAME, NAME@VERSION or a file path')
    .addOption(
      new Option('--format <format>', 'Output format; plain is the context alone, with its parameters substituted')
        .choices([...USER_DATA_FORMATS, 'plain'])
        .default('cloud-config'),
    )
    .option('--channel <name>', 'Release channel to install the agent from', DEFAULT_CHANNEL)
    .option('--coordinator <url>', 'Coordinator URL for the machine (default: its public URL)')
    .option('--mirror <url>', 'Mirror of the dist folder to try first (repeatable)', collect, [])
    .option(
      '--release-key <file>',
      "Release keys to pin on the machine and verify the channel with (default: the coordinator's keys)",
    )
    .option('--passphrase-file <file>', 'Read the passphrase for a sealed context from a file ("-" for standard input)')
    .option('--gzip', 'Compress the output, which cloud-init accepts; requires --out')
    .option('-o, --out <path>', 'Write the output to a new file readable only by you')
    .addHelpText('after', EXAMPLES)
  command.action((reference: string | undefined, options: UserDataOptions) =>
    host.run(command, (deps) => makeUserData(deps, reference, options)),
  )
}

async function makeUserData(deps: CliDeps, reference: string | undefined, options: UserDataOptions): Promise<ExitCode> {
  const { format, mirror: mirrors, out } = options
  if (format === 'plain') return await renderPlain(deps, reference, options)
  if (options.gzip === true && out === undefined) {
    throw new CliError('usage', '--gzip produces binary data, which cannot be printed to a terminal', {
      hint: 'Specify an output file with --out.',
    })
  }
  requireNewFile(out)
  const { release, releaseKeys, coordinatorUrl } = await chooseRelease(deps, options)
  const extras = reference === undefined ? {} : { context: await filledContext(deps, reference, options) }
  const { text, sizeBytes } = renderUserData({ coordinatorUrl, mirrors, release, releaseKeys, format, ...extras })
  const content = options.gzip === true ? await compressUserData(text) : text
  const bytes = typeof content === 'string' ? sizeBytes : content.length
  checkUserDataSize(bytes, options.gzip === true)
  const { version, channel } = release
  const result = { sizeBytes: bytes, format, version, channel, coordinatorUrl }
  if (out === undefined) {
    deps.terminal.printText(text)
    deps.terminal.printJson({ userData: { ...result, text } })
  } else {
    await writeNewFile(out, content)
    await rememberSecretFile(deps, out)
    deps.terminal.printJson({ userData: result, file: out })
  }
  const where = out === undefined ? '' : ` in ${out}`
  deps.terminal.note(`${bytes} bytes of user-data${where}: installs muster-agent ${version} from ${coordinatorUrl}`)
  for (const warning of warningsOf(coordinatorUrl, releaseKeys, extras)) {
    deps.terminal.warn(warning)
  }
  return EXIT.done
}

/** For consumers without the agent, which would not substitute parameters themselves. */
async function renderPlain(deps: CliDeps, reference: string | undefined, options: UserDataOptions): Promise<ExitCode> {
  if (reference === undefined || options.gzip === true) {
    throw new CliError('usage', '--format plain requires a context, and cannot be combined with --gzip')
  }
  requireNewFile(options.out)
  const text = await filledContext(deps, reference, options)
  if (options.out === undefined) {
    deps.terminal.printText(text)
    deps.terminal.printJson({ text })
  } else {
    await writeNewFile(options.out, text)
    await rememberSecretFile(deps, options.out)
    deps.terminal.printJson({ file: options.out })
  }
  return EXIT.done
}

function warningsOf(
  coordinatorUrl: string,
  releaseKeys: readonly string[],
  { context }: { readonly context?: string },
): readonly string[] {
  const warnings: string[] = []
  if (context !== undefined) {
    warnings.push('everyone with access to the machine or the cloud can read user-data, including the context')
  }
  if (isLoopback(coordinatorUrl)) {
    warnings.push(
      `${coordinatorUrl} only works on this machine; pass the coordinator's public address with --coordinator`,
    )
  }
  if (releaseKeys.length === 0) warnings.push('no release key is pinned, so the agent will not update itself')
  return warnings
}
