import { findCoordinatorGateway } from '@muster/gateway/gateway-session.ts'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError, isAbort } from '@muster/runtime/workstation/cli-error.ts'
import { openBrowser } from '@muster/runtime/workstation/platform.ts'
import type { Command } from 'commander'
import { findServer } from '../auth/server.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { type PagesOptions, servePages } from '../gateway/serve-pages.ts'
import { integerOption } from '../option-parsers.ts'

const HELP = `
If the coordinator runs on your gateway, this signs the browser in, links it to your account, and keeps an ssh tunnel
open until you press Ctrl-C.`

/** `muster open` */
export function addOpen(parent: Command, host: CommandHost): void {
  const command = parent
    .command('open')
    .option('--no-browser', 'Only print the address')
    .option(
      '--local-port <port>',
      'Local port of the tunnel (default: a fixed one for each gateway)',
      integerOption(1024, 65_535),
    )
    .addHelpText('after', HELP)
  command.action((options: PagesOptions) => host.run(command, (deps) => open(deps, options)))
}

async function open(deps: CliDeps, options: PagesOptions): Promise<ExitCode> {
  const server = await findServer(deps)
  const gateway = await findCoordinatorGateway(deps, server)
  if (gateway !== undefined) {
    await servePages(deps, gateway, options).catch((error: unknown) => {
      if (!isAbort(error)) throw error
    })
    return EXIT.done
  }
  if (splitPinnedUrl(server) !== undefined) {
    throw new CliError('not-allowed', "This computer has no ssh access to the coordinator's gateway", {
      hint: 'Run "muster device export FILE" on the computer that set it up, and "muster device import FILE" here.',
    })
  }
  deps.terminal.print(server)
  deps.terminal.printJson({ url: server })
  if (options.browser) await openBrowser(deps.environment, server)
  return EXIT.done
}
