import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../../auth/confirmed-session.ts'
import { openServer } from '../../auth/server.ts'
import { findCloud } from '../../clouds/cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

interface RemoveOptions extends Confirmation {
  readonly yes?: boolean
}

/** `muster cloud remove` */
export function addCloudRemove(parent: Command, host: CommandHost): void {
  const command = parent
    .command('remove')
    .description('Remove an unused cloud and revoke its agent')
    .argument('<cloud>', 'Cloud name or ID')
    .option('-y, --yes', 'Skip the confirmation prompt')
  addConfirmation(command)
  command.action((reference: string, options: RemoveOptions) =>
    host.run(command, (deps) => remove(deps, reference, options)),
  )
}

async function remove(deps: CliDeps, reference: string, { yes, ...confirmation }: RemoveOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  const { id, name } = await findCloud(deps, api, reference)
  if (yes !== true && !(await deps.terminal.confirm(`Remove the cloud ${name} (${id})?`, deps.signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  await inConfirmedSession(deps, confirmation, `remove the cloud ${name}`, ({ clouds }) =>
    clouds.remove(id, { signal: deps.signal }),
  )
  deps.terminal.print(`Cloud ${name} removed.`)
  deps.terminal.printJson({ cloudId: id, isRemoved: true })
  return EXIT.done
}
