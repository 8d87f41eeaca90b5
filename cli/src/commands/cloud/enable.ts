import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { findCloud } from '../../clouds/cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster cloud enable` */
export function addCloudEnable(parent: Command, host: CommandHost): void {
  const command = parent
    .command('enable')
    .description('Allow new machines in a cloud again')
    .argument('<cloud>', 'Cloud name or ID')
  command.action((reference: string) => host.run(command, (deps) => change(deps, reference, true)))
}

/** `muster cloud disable` */
export function addCloudDisable(parent: Command, host: CommandHost): void {
  const command = parent
    .command('disable')
    .description('Stop launching machines in a cloud; running machines are not affected')
    .argument('<cloud>', 'Cloud name or ID')
  command.action((reference: string) => host.run(command, (deps) => change(deps, reference, false)))
}

async function change(deps: CliDeps, reference: string, isEnabled: boolean): Promise<ExitCode> {
  const api = await openServer(deps)
  const { id } = await findCloud(deps, api, reference)
  const cloud = await api.clouds.change(id, { isEnabled }, { signal: deps.signal })
  deps.terminal.print(
    isEnabled ? `${cloud.name} is enabled.` : `${cloud.name} is disabled. No new machines will be launched there.`,
  )
  deps.terminal.printJson({ cloud })
  return EXIT.done
}
