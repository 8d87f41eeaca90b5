import type { Command } from 'commander'
import { type LoginOptions, login } from '../auth/log-in.ts'
import type { CommandHost } from '../command-host.ts'

const EXAMPLES = `
Examples:
  muster login --server https://muster.example.org   # Approve a one-time code in the browser
  muster login --token-stdin < token.txt             # Use a token from "muster token create" or Settings
  muster login --login alice --password-stdin < pw   # For scripts; stores a token, not the password

The token is stored in a file readable only by you.`

/** `muster login` */
export function addLogin(parent: Command, host: CommandHost): void {
  const command = parent
    .command('login')
    .option('--token-stdin', 'Read an API token from standard input')
    .option('--password-stdin', 'Read the password from standard input; requires --login')
    .option('--login <name>', 'Username for --password-stdin')
    .addHelpText('after', EXAMPLES)
  command.action((options: LoginOptions) => host.run(command, (deps) => login(deps, options)))
}
