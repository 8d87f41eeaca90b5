import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { printEnrollment } from '../../clouds/cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile } from '../../files/new-file.ts'
import { warnIfClosed } from '../../gateway/closed-ports.ts'

interface AddOptions {
  readonly out?: string
}

const EXAMPLES = `
Examples:
  # Print a token and the command to run on the agent's host
  muster cloud add cern

  # Enroll the agent in one step
  muster cloud add cern --quiet | ssh agent-host muster-cloud-agent enroll --coordinator https://muster.example.org

A cloud is one account at a provider. Its credentials stay with the agent and never reach the coordinator.`

/** `muster cloud add` */
export function addCloudAdd(parent: Command, host: CommandHost): void {
  const command = parent
    .command('add')
    .description('Add a cloud and print an enrollment token for its agent')
    .argument('<name>', 'Cloud name, as used in cluster definitions')
    .option('--out <path>', 'Write the token to a new file readable only by you')
    .addHelpText('after', EXAMPLES)
  command.action((name: string, options: AddOptions) => host.run(command, (deps) => add(deps, name, options)))
}

async function add(deps: CliDeps, name: string, { out }: AddOptions): Promise<ExitCode> {
  requireNewFile(out)
  const api = await openServer(deps)
  await warnIfClosed(deps, api, 'the agent')
  const enrollment = await api.clouds.create({ name }, { signal: deps.signal })
  deps.terminal.note(`Cloud ${name} added.`)
  await printEnrollment(deps, api, enrollment, out)
  return EXIT.done
}
