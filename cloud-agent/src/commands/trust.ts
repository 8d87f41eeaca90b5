import { printable } from '@muster/protocol/encoding/printable.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Command } from 'commander'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import { type AgentFlags, loadAgentSettings } from '../config/agent-settings.ts'
import { AgentError } from '../enrollment/agent-error.ts'
import { requireEnrollment } from '../enrollment/enrollment.ts'
import { requireKeyringPin, writeKeyringPin } from '../enrollment/keyring-pins.ts'
import type { AgentIo } from './agent-io.ts'
import { withAgentOptions } from './agent-options.ts'
import { requestAgent } from './request-agent.ts'
import { runCommand } from './run-command.ts'

interface TrustFlags extends AgentFlags {
  readonly json?: boolean
}

/** How long to wait for the running agent to fetch the keyring. It is longer than one long poll. */
const FETCH_TIMEOUT_MS = 90_000
const POLL_INTERVAL_MS = 250

const HELP = `
Use this when a user of this cloud has lost all her devices and has run "muster device recover". Get the fingerprint from
her directly: whoever has its keys controls her clusters in this cloud. Her former clients are refused at once, and her
machines keep running.`

const Response = Type.Object({
  type: Type.Literal('trusted'),
  clients: Type.Record(Type.String(), Type.Array(Type.String())),
})
const decodeResponse = (message: object) => (Value.Check(Response, message) ? message : undefined)

/** Registers `trust`. */
export function registerTrust(program: Command, io: AgentIo): void {
  withAgentOptions(program.command('trust').description('replace the devices that this agent trusts for an account'))
    .argument('<fingerprint>', 'printed by "muster device list" on the account\'s new device')
    .option('--json', 'print JSON')
    .addHelpText('after', HELP)
    .action((text: string, flags: TrustFlags) => runCommand(io, flags.json === true, () => trust(io, text, flags)))
}

async function trust(io: AgentIo, text: string, flags: TrustFlags): Promise<ExitCode> {
  const pin = requireKeyringPin(text)
  const settings = await loadAgentSettings(flags)
  await requireEnrollment(settings.stateFolder)
  await writeKeyringPin(settings.stateFolder, pin)
  const deadline = systemClock.monotonic() + stretched(systemClock, FETCH_TIMEOUT_MS)
  const poll = async () => (await requestAgent(settings, 'trust', decodeResponse, io.signal))?.clients[pin.accountId]
  let clients = await poll()
  while (clients?.length === 0 && systemClock.monotonic() < deadline) {
    await systemClock.sleep(POLL_INTERVAL_MS, io.signal)
    clients = await poll()
  }
  if (clients?.length === 0) {
    throw new AgentError(
      'not-ready',
      `The coordinator has not sent a keyring of ${pin.accountId} with this fingerprint`,
      {
        hint: 'The agent trusts no device of that account until it does. That is normal if the account has no cluster here yet. Otherwise, check the fingerprint and the connection.',
      },
    )
  }
  if (flags.json === true) printJson(io, { account: pin.accountId, clients: clients ?? null })
  else if (clients === undefined) print(io, 'The fingerprint was saved. It takes effect when the agent starts.')
  else print(io, `This agent now trusts these clients of ${pin.accountId}: ${printable(clients.join(', '))}.`)
  return EXIT.done
}
