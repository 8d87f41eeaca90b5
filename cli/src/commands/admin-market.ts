import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Moderation } from '@muster/protocol/wire/market.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'
import { findEntry } from '../market.ts'
import { openServer } from '../server.ts'
import { parseContextName } from '../stored-context.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster admin market` and `muster admin moderate` */
export function addMarketAdministration(parent: Command, host: CommandHost): void {
  const list = parent.command('market').description('list the entries of the market that were reported or hidden')
  list.action(() => host.run(list, listModerated))

  const decide = parent
    .command('moderate')
    .description('decide about an entry of the market; without an option it is like all others')
    .argument('<context>', 'OWNER/NAME')
    .option('--official', 'mark it as one for which the operators stand')
    .option('--hidden', 'let nobody find it; whoever uses it keeps it')
  decide.action((name: string, { official = false, hidden = false }: { official?: boolean; hidden?: boolean }) =>
    host.run(decide, (world) => moderate(world, name, { isOfficial: official, isHidden: hidden })),
  )
}

async function listModerated(world: CliWorld): Promise<ExitCode> {
  const { administration } = await openServer(world)
  const entries = await allItems((page) => administration.market(page), { signal: world.signal })
  const rows = entries.map((entry) => [
    referenceOf(entry),
    entry.isHidden ? 'hidden' : 'shown',
    entry.reports.map(({ login, reason }) => `${login}: ${reason}`).join('; '),
  ])
  const none = 'Nothing was reported or hidden.'
  world.terminal.print(rows.length === 0 ? none : formatTable(world.terminal, ['NAME', 'STATE', 'REPORTS'], rows))
  world.terminal.printJson({ entries })
  return EXIT.done
}

async function moderate(world: CliWorld, name: string, decision: Required<Moderation>): Promise<ExitCode> {
  const api = await openServer(world)
  const { signal } = world
  const wanted = parseContextName(name)
  // A hidden one is found here alone.
  const entries = await allItems((page) => api.administration.market(page), { signal })
  const known = entries.find((entry) => entry.owner === wanted.owner && entry.name === wanted.name)
  const { id } = known ?? (await findEntry(world, api, wanted))
  await api.administration.moderate(id, decision, { signal })
  const { isOfficial, isHidden } = decision
  const state = isHidden ? 'hidden' : isOfficial ? 'official' : 'an entry like all others'
  world.terminal.print(`${printable(name)} is ${state}.`)
  world.terminal.printJson({ contextId: id, ...decision })
  return EXIT.done
}
