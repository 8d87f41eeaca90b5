import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../confirmed-session.ts'
import { loadCredentials, removeSignIn } from '../credentials.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'

interface DeleteOptions extends Confirmation {
  readonly yes?: boolean
}

/** `muster account delete` */
export function addAccountDelete(parent: Command, host: CommandHost): void {
  const command = addConfirmation(parent.command('delete'))
    .description('delete your account with its contexts, tokens and the list of its machines')
    .option('-y, --yes', 'do not ask; the password or the browser is needed all the same')
  command.action((options: DeleteOptions) => host.run(command, (world) => remove(world, options)))
}

async function remove(world: CliWorld, { yes, ...confirmation }: DeleteOptions): Promise<ExitCode> {
  const api = await openServer(world)
  const { terminal, signal } = world
  const { id, login } = (await api.accounts.session({ signal })).account
  terminal.note(
    'Your contexts with all versions, your tokens and the list of your machines go with it. Nobody can restore them.',
  )
  terminal.note('Your machines stay as they are, but can no longer report.')
  if (yes !== true && !(await terminal.confirm(`Delete the account ${printable(login)} for good?`, signal))) {
    throw new CliError('declined', 'Nothing was deleted')
  }
  await inConfirmedSession(world, confirmation, 'delete the account', (own) =>
    own.accounts.deleteAccount({}, { signal }),
  )
  const { configFolder } = world.environment
  const { signIns } = await loadCredentials(configFolder)
  if (signIns[api.baseUrl]?.login === login) await removeSignIn(configFolder, api.baseUrl)
  terminal.print(`The account ${printable(login)} is deleted.`)
  terminal.printJson({ accountId: id, login, isDeleted: true })
  return EXIT.done
}
