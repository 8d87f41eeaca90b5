import { claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { type Pin, parsePin } from '@muster/protocol/pairing/pin.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { applyToMachine, reportApply } from '../apply-to-machine.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { type ParameterOptions, withParameterOptions } from '../context-parameters.ts'
import { readProposal } from '../machine-context.ts'
import { openOwnerClient } from '../owner-client.ts'
import { describeMachine } from '../pairing-report.ts'
import { readSecretLine } from '../passphrase.ts'
import { openServer } from '../server.ts'
import { parseContextName } from '../stored-context.ts'
import { STANDARD_INPUT } from '../text-file.ts'
import type { CliWorld } from '../world.ts'

interface PairOptions extends ParameterOptions {
  readonly context: string
  readonly passphraseFile?: string
  readonly yes?: boolean
  readonly strict?: boolean
}

const EXAMPLES = `
Examples:
  muster pair WDJB-MJHT --context atlas            shows the machine, then what would change; asks twice
  muster pair - --context atlas@3 --yes < pin      for scripts

The last four letters of the PIN are not sent to anybody: this program and the machine prove them to each other.`

/** `muster pair` */
export function addPair(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('pair'))
    .description('pair the machine that shows a PIN and apply a context there')
    .argument('<pin>', 'the PIN on the console, "-" reads it from standard input')
    .requiredOption('--context <context>', 'context to apply: NAME, or NAME@VERSION')
    .option('--passphrase-file <file>', 'passphrase of a sealed context, in the first line of a file')
    .option('-y, --yes', 'do not ask: it is my machine, and what the plan says is wanted')
    .option('--strict', 'the machine refuses a context with warnings')
    .addHelpText('after', EXAMPLES)
  command.action((pin: string, options: PairOptions) => host.run(command, (world) => pair(world, pin, options)))
}

async function pair(world: CliWorld, typedPin: string, options: PairOptions): Promise<ExitCode> {
  if ([typedPin, options.passphraseFile, options.parameters].filter((one) => one === STANDARD_INPUT).length > 1) {
    throw new CliError('usage', 'Standard input can only be read once')
  }
  parseContextName(options.context)
  const pin = await readPin(world, typedPin)
  const api = await openServer(world)
  const proposal = await readProposal(world, api, options)
  const client = await openOwnerClient(world, api)
  const { random, clock, signal, terminal } = world
  const claimed = await claimMachine({ api, pin, random, clock, signal })
  try {
    terminal.note(describeMachine(world, claimed.claim))
    terminal.note(
      'Only continue if this machine is in front of you. If a website or somebody else gave you the PIN, stop.',
    )
    if (options.yes !== true && !(await terminal.confirm('Is this your machine?', signal))) {
      throw new CliError('declined', 'Stopped; nothing was changed on the machine')
    }
    await claimed.connect()
    const owned = await claimed.introduce(client)
    terminal.note('Connected: the machine is yours.')
    const machine = { id: owned.machineId, name: claimed.claim.facts.hostname }
    const work = { machine, proposal, isAsked: options.yes !== true }
    return reportApply(world, work, await applyToMachine(world, owned, work))
  } finally {
    await claimed.close()
  }
}

async function readPin(world: CliWorld, typed: string): Promise<Pin> {
  return parsePin(typed === STANDARD_INPUT ? (await readSecretLine(world, typed, 'PIN')).reveal() : typed)
}
