import { printable } from '@muster/protocol/encoding/printable.ts'
import { ENTRY_KINDS } from '@muster/protocol/wire/contexts/market.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Command, Option } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { findPublishable } from './find-entry.ts'

/** `muster market withdraw` */
export function addMarketWithdraw(parent: Command, host: CommandHost): void {
  const withdraw = parent
    .command('withdraw')
    .description('Withdraw a version from the market; machines that already use it are not affected')
    .argument('<context>', 'NAME@VERSION')
    .addOption(new Option('--kind <kind>', 'What to withdraw').choices(ENTRY_KINDS).default('context'))
  withdraw.action((name: string, { kind }: { kind: string }) =>
    host.run(withdraw, (deps) => withdrawVersion(deps, name, kind === 'cluster')),
  )
}

async function withdrawVersion(deps: CliDeps, input: string, isOfCluster: boolean): Promise<ExitCode> {
  const reference = parseContextName(input)
  const { version } = reference
  if (version === undefined)
    throw new CliError('usage', 'A version is required', { hint: `Use ${reference.name}@VERSION.` })
  const api = await openServer(deps)
  const { id, name } = await findPublishable(deps, api, reference, isOfCluster)
  await api.market.withdraw(id, { version, signal: deps.signal })
  deps.terminal.print(`Withdrew ${printable(name)}@${version} from the market. Existing users keep access.`)
  deps.terminal.printJson({ id, version })
  return EXIT.done
}
