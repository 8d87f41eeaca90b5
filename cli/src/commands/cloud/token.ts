import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../../auth/confirmed-session.ts'
import { openServer } from '../../auth/server.ts'
import { findCloud, printEnrollment } from '../../clouds/cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile } from '../../files/new-file.ts'

interface TokenOptions extends Confirmation {
  readonly out?: string
  readonly yes?: boolean
}

const HELP = `
This revokes the cloud's current agent. A new agent has different keys, so redeploy the cloud's clusters afterward.
Because the new agent receives their contexts and secrets, you must re-authenticate with your password or a browser.`

/** `muster cloud token` */
export function addCloudToken(parent: Command, host: CommandHost): void {
  const command = parent
    .command('token')
    .description("Issue a new enrollment token to re-enroll or replace a cloud's agent")
    .argument('<cloud>', 'Cloud name or ID')
    .option('--out <path>', 'Write the token to a new file readable only by you')
    .option('-y, --yes', 'Skip the confirmation prompt')
    .addHelpText('after', HELP)
  addConfirmation(command)
  command.action((reference: string, options: TokenOptions) =>
    host.run(command, (deps) => renew(deps, reference, options)),
  )
}

async function renew(deps: CliDeps, reference: string, { out, yes, ...confirmation }: TokenOptions): Promise<ExitCode> {
  requireNewFile(out)
  const api = await openServer(deps)
  const { id, name, isEnrolled } = await findCloud(deps, api, reference)
  const prompt = `Revoke the current agent for ${name}?`
  if (isEnrolled && yes !== true && !(await deps.terminal.confirm(prompt, deps.signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  const purpose = `replace the agent for the cloud ${name}`
  const enrollment = await inConfirmedSession(deps, confirmation, purpose, ({ clouds }) =>
    clouds.renewToken(id, { signal: deps.signal }),
  )
  await printEnrollment(deps, api, enrollment, out)
  return EXIT.done
}
