import type { Command } from 'commander'
import { DEFAULT_CONFIG_PATH } from '../config/agent-settings.ts'

/** Adds `--config` and `--state`, which select the agent on this host. */
export function withAgentOptions(command: Command): Command {
  return command
    .option('--config <file>', `configuration file (default: ${DEFAULT_CONFIG_PATH}, if it exists)`)
    .option('--state <dir>', 'folder for keys and the journal (default: /var/lib/muster-cloud-agent)')
}
