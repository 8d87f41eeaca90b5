import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { Option } from 'commander'
import { openServer } from '../../auth/server.ts'
import { findCloud } from '../../clouds/cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster cloud set` */
export function addCloudSet(parent: Command, host: CommandHost): void {
  const command = parent
    .command('set')
    .description('Turn launches in a cloud on or off; running machines are not affected')
    .argument('<cloud>', 'Cloud name or ID')
    .addOption(
      new Option('--launches <state>', 'Whether new machines may be launched')
        .choices(['on', 'off'])
        .makeOptionMandatory(),
    )
  command.action((reference: string, { launches }: { readonly launches: string }) =>
    host.run(command, (deps) => change(deps, reference, launches === 'on')),
  )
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
