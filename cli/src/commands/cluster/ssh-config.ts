import { type Command, InvalidArgumentError, Option } from 'commander'
import { configureSsh, type SshFlags } from '../../clusters/configure-ssh.ts'
import type { CommandHost } from '../../command-host.ts'

const HELP = `
Examples:
  muster cluster ssh-config lab                       # Then: ssh lab, rsync -a project lab:, ssh worker-cern-3.lab
  muster cluster ssh-config muster-invitation:…       # Accept an invitation; it needs no account
  muster cluster ssh-config lab --user emmy --print   # Settings for somebody who does not use Muster

The host keys are known beforehand, so ssh neither asks nor warns. Each connection looks up the head's address at the
coordinator first. If that does not respond, it uses the last known one. An invitation has a fixed address.`

/** `muster cluster ssh-config` */
export function addClusterSshConfig(parent: Command, host: CommandHost): void {
  const command = parent
    .command('ssh-config')
    .description('Set up "ssh CLUSTER" on this computer, or accept an invitation')
    .argument('<cluster>', 'Cluster name; OWNER/NAME for one that you co-administer; or an invitation')
    .option('--user <name>', 'User to log in as (default: you)')
    .option('--identity <file>', 'Private key to log in with (default: the matching one in ~/.ssh)')
    .option('--host <name>', "Name to give to ssh (default: the cluster's)", parseHost)
    .option('--ssh-config <file>', 'The ssh configuration to extend (default: ~/.ssh/config)')
    .addOption(new Option('--print', 'Print the settings, and change nothing').conflicts('remove'))
    .option('--remove', 'Remove the settings')
    .option('-y, --yes', 'Replace an earlier invitation without asking')
    .addOption(new Option('--refresh', 'Update the address and the host keys; ssh runs this').hideHelp())
    .addHelpText('after', HELP)
  command.action((reference: string, flags: SshFlags) =>
    host.run(command, (deps) => configureSsh(deps, reference, flags)),
  )
}

function parseHost(text: string): string {
  if (/^[a-z0-9][a-z0-9_-]{0,62}$/.test(text)) return text
  throw new InvalidArgumentError('Expected lower-case letters, digits, dashes and underscores.')
}
