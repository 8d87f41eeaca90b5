import { printable } from '@muster/protocol/encoding/printable.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'
import { findEntry } from '../market.ts'
import { openServer } from '../server.ts'
import { parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

/** `muster market star` and `muster market report` */
export function addMarketOpinions(parent: Command, host: CommandHost): void {
  const star = parent
    .command('star')
    .description('say that an entry is good')
    .argument('<context>', 'OWNER/NAME')
    .option('--off', 'take that back')
  star.action((name: string, { off = false }: { off?: boolean }) =>
    host.run(star, (world) => setStar(world, name, !off)),
  )

  const report = parent
    .command('report')
    .description('tell the operators what is wrong with an entry')
    .argument('<context>', 'OWNER/NAME')
    .requiredOption('--reason <text>', 'what is wrong with it')
  report.action((name: string, { reason }: { reason: string }) =>
    host.run(report, (world) => reportEntry(world, name, reason)),
  )
}

async function setStar(world: CliWorld, name: string, isStarred: boolean): Promise<ExitCode> {
  const api = await openServer(world)
  const { id } = await findEntry(world, api, parseContextName(name))
  await api.market.setStar(id, isStarred, { signal: world.signal })
  const { stars } = await api.market.get(id, { signal: world.signal })
  world.terminal.print(`${printable(name)} has ${stars} ${stars === 1 ? 'star' : 'stars'}.`)
  world.terminal.printJson({ contextId: id, isStarred, stars })
  return EXIT.done
}

async function reportEntry(world: CliWorld, name: string, reason: string): Promise<ExitCode> {
  const api = await openServer(world)
  const entry = await findEntry(world, api, parseContextName(name))
  await api.market.report(entry.id, reason, { signal: world.signal })
  world.terminal.print(`The operators are told about ${printable(referenceOf(entry))}.`)
  world.terminal.printJson({ contextId: entry.id, reason })
  return EXIT.done
}
