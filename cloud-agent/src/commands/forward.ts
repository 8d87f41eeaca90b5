import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { createLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Command } from 'commander'
import { type AgentFlags, DEFAULT_CONFIG_PATH, loadAgentSettings } from '../config/agent-settings.ts'
import { runForwarder } from '../forwarding/run-forwarder.ts'
import type { AgentIo } from './agent-io.ts'
import { withAgentOptions } from './agent-options.ts'
import { runCommand } from './run-command.ts'

/** Registers `forward`. */
export function registerForward(program: Command, io: AgentIo): void {
  withAgentOptions(
    program.command('forward').description('forward ports of this host to machines with public access; run it as root'),
  ).action((flags: AgentFlags) => runCommand(io, false, () => forward(io, flags)))
}

async function forward(io: AgentIo, flags: AgentFlags): Promise<ExitCode> {
  const { forwarding, bastion, stateFolder, log } = await loadAgentSettings(flags)
  if (forwarding === undefined) {
    throw new ConfigError('missing', 'Port forwarding is not configured', {
      hint: `Set "forward_address" in ${flags.config ?? DEFAULT_CONFIG_PATH} to this host's public IPv4 address.`,
    })
  }
  await runForwarder(
    { clock: systemClock, log: createLog(log), settings: forwarding, stateFolder, hasBastion: bastion !== undefined },
    io.signal,
  )
  return EXIT.done
}
