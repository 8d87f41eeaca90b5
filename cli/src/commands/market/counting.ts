import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { Argument, type Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster market counting` */
export function addMarketCounting(parent: Command, host: CommandHost): void {
  const command = parent
    .command('counting')
    .description('Show or set whether your machines are included in market usage statistics')
    .addArgument(new Argument('[choice]', 'Opt in or out').choices(['on', 'off']))
  command.action((choice: 'on' | 'off' | undefined) => host.run(command, (deps) => counting(deps, choice)))
}

async function counting(deps: CliDeps, choice: 'on' | 'off' | undefined): Promise<ExitCode> {
  const { market } = await openServer(deps)
  const { signal } = deps
  if (choice !== undefined) await market.setCounted(choice === 'on', { signal })
  const isCounted = await market.isCounted({ signal })
  deps.terminal.print(isCounted ? 'Your machines are counted.' : 'Your machines are not counted.')
  deps.terminal.printJson({ isCounted })
  return EXIT.done
}
