import { type CommandIo, print } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { type AgentFlags, loadAgentSettings } from '../agent/agent-settings.ts'
import { endPairing, type NewPin, notPaired } from '../agent/new-pin.ts'
import { type AgentLocation, requestAgent, runningAgent } from '../control/control-client.ts'
import { loadPairingRecord } from '../machine/pairing-record.ts'
import { runCommand } from './command-error.ts'

interface PairFlags extends Pick<AgentFlags, 'config' | 'root' | 'state'> {
  readonly yes?: boolean
  readonly add?: boolean
}

const HELP = `
The PIN appears on this machine's console. --add requires a running agent.
Without --add, a stopped agent shows the new PIN the next time it starts.`

/** Registers `pair`, which makes the agent show a new PIN. */
export function registerPair(program: Command, io: CommandIo): void {
  program
    .command('pair')
    .description('show a new PIN to pair this machine again')
    .option('--root <dir>', 'root directory of the machine (default: /)')
    .option('--state <dir>', 'state directory of the agent (default: ROOT/var/lib/muster)')
    .option('--config <file>', 'agent configuration file (default: /etc/muster/agent.conf, if it exists)')
    .option('--yes', 'remove the current pairing')
    .option('--add', 'keep the owner, and use the PIN to add another trusted browser or CLI')
    .addHelpText('after', HELP)
    .action((flags: PairFlags) =>
      runCommand(io, false, async () => {
        const { stateDir } = await loadAgentSettings(flags, { needsCoordinator: false })
        const location = { stateDirectory: stateDir }
        const pin = { purpose: flags.add === true ? 'client' : 'owner', isConfirmed: flags.yes === true } as const
        for (const line of await pair(location, pin, io.signal)) print(io, line)
        return EXIT.done
      }),
    )
}

/** Returns what to do next, as lines. */
async function pair(location: AgentLocation, pin: NewPin, signal: AbortSignal): Promise<readonly string[]> {
  const { stateDirectory } = location
  const isRunning = (await runningAgent(location)) !== undefined
  if (pin.purpose === 'client') {
    if (!isRunning && (await loadPairingRecord(stateDirectory)) === undefined) throw notPaired()
    return [
      `A PIN for ${await requestPin(location, pin, signal)} will appear on the console of this machine within a few seconds.`,
      'Enter it in the browser or CLI that this machine should trust. Nothing else changes.',
    ]
  }
  const owner = isRunning
    ? await requestPin(location, pin, signal)
    : ((await endPairing(stateDirectory, pin.isConfirmed)) ?? null)
  return [
    ...(owner === null ? [] : [`This machine no longer belongs to ${owner}.`]),
    isRunning
      ? 'A new PIN will appear on the console of this machine within a few seconds.'
      : 'The agent is not running. Start it to get a new PIN: systemctl start muster-agent, or muster-agent run.',
  ]
}

/** @returns the owner; null when there was none */
async function requestPin(location: AgentLocation, pin: NewPin, signal: AbortSignal): Promise<string | null> {
  const [response] = await Array.fromAsync(requestAgent(location, { command: 'pair', ...pin }, signal))
  return response?.owner ?? null
}
