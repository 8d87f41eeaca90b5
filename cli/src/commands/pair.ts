import { claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { type Pin, parsePin } from '@muster/protocol/pairing/pin.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openLinkedClient } from '../auth/owner-client.ts'
import { readSecretLine } from '../auth/read-secret.ts'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { type ParameterOptions, withParameterOptions } from '../contexts/parameters.ts'
import { parseContextName } from '../contexts/stored-context.ts'
import type { CliDeps } from '../deps.ts'
import { STANDARD_INPUT } from '../files/text-file.ts'
import { warnIfClosed } from '../gateway/closed-ports.ts'
import { applyToMachine, reportApply } from '../machines/apply-to-machine.ts'
import { describeMachine } from '../machines/format-apply.ts'
import { readProposal } from '../machines/proposal.ts'

interface PairOptions extends ParameterOptions {
  readonly context: string
  readonly passphraseFile?: string
  readonly yes?: boolean
  readonly strict?: boolean
}

const EXAMPLES = `
Examples:
  muster pair WDJB-MJHT --context atlas         # Confirm the machine, then confirm the plan
  muster pair - --context atlas@3 --yes < pin   # Skip both prompts, for scripts

The last four letters of the PIN are never transmitted. The CLI and the machine prove to each other that they know them.`

/** `muster pair` */
export function addPair(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('pair'))
    .argument('<pin>', 'PIN shown on the machine\'s console ("-" for standard input)')
    .requiredOption('--context <context>', 'Context to apply: NAME or NAME@VERSION')
    .option('--passphrase-file <file>', 'Read the passphrase for a sealed context from the first line of a file')
    .option('-y, --yes', 'Confirm that the machine is yours and apply the plan without prompting')
    .option('--strict', 'Reject the context if it has warnings')
    .addHelpText('after', EXAMPLES)
  command.action((pin: string, options: PairOptions) => host.run(command, (deps) => pair(deps, pin, options)))
}

async function pair(deps: CliDeps, typedPin: string, options: PairOptions): Promise<ExitCode> {
  if ([typedPin, options.passphraseFile, options.parameters].filter((one) => one === STANDARD_INPUT).length > 1) {
    throw new CliError('usage', 'Standard input can only be read once')
  }
  parseContextName(options.context)
  const pin = await readPin(deps, typedPin)
  const api = await openServer(deps)
  await warnIfClosed(deps, api, 'the machine')
  const proposal = await readProposal(deps, api, options)
  const client = await openLinkedClient(deps, api)
  const { random, clock, signal, terminal } = deps
  const claimed = await claimMachine({ api, pin, random, clock, signal })
  try {
    terminal.note(describeMachine(deps, claimed.claim))
    terminal.note(
      'Only continue if this machine is in front of you. If a website or another person gave you the PIN, stop.',
    )
    if (options.yes !== true && !(await terminal.confirm('Is this your machine?', signal))) {
      throw new CliError('declined', 'Canceled; nothing was changed on the machine')
    }
    await claimed.connect()
    const owned = await claimed.introduce(client)
    terminal.note('Paired. The machine is now yours.')
    if (client.keyring().clients.length === 1)
      terminal.note(
        'Only this CLI can change it. To keep a recovery key, run "muster device export --new-key recovery".',
      )
    const machine = { id: owned.machineId, name: claimed.claim.facts.hostname }
    const work = { machine, proposal, needsConfirmation: options.yes !== true }
    return reportApply(deps, work, await applyToMachine(deps, owned, work))
  } finally {
    await claimed.close()
  }
}

async function readPin(deps: CliDeps, typed: string): Promise<Pin> {
  return parsePin(typed === STANDARD_INPUT ? (await readSecretLine(deps, typed, 'PIN')).reveal() : typed)
}
