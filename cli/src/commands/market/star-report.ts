import { printable } from '@muster/protocol/encoding/printable.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { findEntry } from './find-entry.ts'

/** `muster market star` and `muster market report` */
export function addMarketStarAndReport(parent: Command, host: CommandHost): void {
  const star = parent
    .command('star')
    .description('Star an entry')
    .argument('<context>', 'OWNER/NAME')
    .option('--off', 'Remove your star')
  star.action((name: string, { off = false }: { off?: boolean }) => host.run(star, (deps) => setStar(deps, name, !off)))

  const report = parent
    .command('report')
    .description('Report an entry to the operators')
    .argument('<context>', 'OWNER/NAME')
    .requiredOption('--reason <text>', 'Description of the problem')
  report.action((name: string, { reason }: { reason: string }) =>
    host.run(report, (deps) => reportEntry(deps, name, reason)),
  )
}

async function setStar(deps: CliDeps, name: string, isStarred: boolean): Promise<ExitCode> {
  const api = await openServer(deps)
  const { id } = await findEntry(deps, api, parseContextName(name))
  await api.market.setStar(id, isStarred, { signal: deps.signal })
  const { stars } = await api.market.get(id, { signal: deps.signal })
  deps.terminal.print(`${printable(name)} has ${stars} ${stars === 1 ? 'star' : 'stars'}.`)
  deps.terminal.printJson({ contextId: id, isStarred, stars })
  return EXIT.done
}

async function reportEntry(deps: CliDeps, name: string, reason: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const entry = await findEntry(deps, api, parseContextName(name))
  await api.market.report(entry.id, reason, { signal: deps.signal })
  deps.terminal.print(`Reported ${printable(referenceOf(entry))} to the operators.`)
  deps.terminal.printJson({ contextId: entry.id, reason })
  return EXIT.done
}
