import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { isSshUrl } from '@muster/runtime/workstation/ssh-address.ts'
import { type Command, Option } from 'commander'
import { openLinkedClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import type { CommandHost } from '../command-host.ts'
import { type ParameterOptions, withParameterOptions } from '../contexts/parameters.ts'
import { parseContextName } from '../contexts/stored-context.ts'
import type { CliDeps } from '../deps.ts'
import { STANDARD_INPUT } from '../files/text-file.ts'
import { warnIfClosed } from '../gateway/closed-ports.ts'
import { applyToMachine, reportApply } from '../machines/apply-to-machine.ts'
import { pairMachine, readPin } from '../machines/pair-machine.ts'
import { readProposal } from '../machines/proposal.ts'
import { readPinOverSsh } from '../own/pair-over-ssh.ts'

interface PairOptions extends ParameterOptions {
  readonly context?: string
  readonly cluster?: string
  readonly passphraseFile?: string
  readonly yes?: boolean
  readonly strict?: boolean
}

const WARNING =
  'Only continue if this machine is in front of you. If a website or another person gave you the PIN, stop.'

const EXAMPLES = `
Examples:
  muster pair WDJB-MJHT --context atlas         # Confirm the machine, then confirm the plan
  muster pair - --context atlas@3 --yes < pin   # Skip both prompts, for scripts
  muster pair --cluster lab                     # Print the command that makes a machine show a PIN
  muster pair WDJB-MJHT --cluster lab           # Make that machine a node of the cluster
  muster pair ssh://ws3 --cluster lab           # The same in one step, over ssh
  muster pair ws3 --cluster lab                 # A machine that is paired already needs no PIN

The last four letters of the PIN are never transmitted. The CLI and the machine prove to each other that they know them.`

/** `muster pair` */
export function addPair(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('pair'))
    .argument(
      '[pin]',
      'PIN shown on the machine\'s console ("-" for standard input), or ssh://HOST to install the agent',
    )
    .option('--context <context>', 'Context to apply: NAME or NAME@VERSION')
    .addOption(
      new Option('--cluster <cluster>', 'Make the machine a node of this cluster instead').conflicts([
        'context',
        'set',
        'parameters',
        'passphraseFile',
        'strict',
      ]),
    )
    .option('--passphrase-file <file>', 'Read the passphrase for a sealed context from the first line of a file')
    .option('-y, --yes', 'Confirm that the machine is yours and apply the plan without prompting')
    .option('--strict', 'Reject the context if it has warnings')
    .addHelpText('after', EXAMPLES)
  command.action((pin: string | undefined, options: PairOptions) =>
    host.run(command, (deps) => pair(deps, pin, options)),
  )
}

async function pair(deps: CliDeps, typedPin: string | undefined, options: PairOptions): Promise<ExitCode> {
  const { context, cluster, yes } = options
  if (cluster !== undefined) {
    // Imported lazily to keep the planner out of startup.
    const { pairWithCluster } = await import('../own/pair-with-cluster.ts')
    return await pairWithCluster(deps, typedPin, { cluster, yes })
  }
  if (typedPin === undefined || context === undefined) {
    throw new CliError('usage', 'Pairing needs a PIN, and --context or --cluster', {
      hint: 'Run "muster pair PIN --context NAME", or "muster pair --cluster NAME" to add a machine to a cluster.',
    })
  }
  if ([typedPin, options.passphraseFile, options.parameters].filter((one) => one === STANDARD_INPUT).length > 1) {
    throw new CliError('usage', 'Standard input can only be read once')
  }
  parseContextName(context)
  // A mistyped PIN is reported without a sign-in, and nothing is installed before the context is known to be valid.
  const typed = isSshUrl(typedPin) ? undefined : await readPin(deps, typedPin)
  const api = await openServer(deps)
  await warnIfClosed(deps, api, 'the machine')
  const proposal = await readProposal(deps, api, { ...options, context })
  const client = await openLinkedClient(deps, api)
  const pin = typed ?? (await readPinOverSsh(deps, api, typedPin))
  const needsConfirmation = yes !== true
  const { owned, name } = await pairMachine(deps, client, pin, { warning: WARNING, needsConfirmation })
  const work = { machine: { id: owned.machineId, name }, proposal, needsConfirmation }
  return reportApply(deps, work, await applyToMachine(deps, owned, work))
}
