import { printable } from '@muster/protocol/encoding/printable.ts'
import { isCluster } from '@muster/protocol/wire/market.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { findOwnThing } from '../market.ts'
import { openServer } from '../server.ts'
import { parseContextName } from '../stored-context.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'
import { addMarketCounting } from './market-counting.ts'
import { addMarketDeprecate } from './market-deprecate.ts'
import { addMarketLink } from './market-link.ts'
import { addMarketOpinions } from './market-opinion.ts'
import { addMarketPublish } from './market-publish.ts'
import { addMarketShow } from './market-show.ts'

/** Entries that a search prints. */
const MOST_SHOWN = 50

interface SearchOptions {
  readonly tag?: string
  readonly owner?: string
}

/** `muster market …` */
export function addMarketCommands(parent: Command, host: CommandHost): void {
  const search = parent
    .command('search')
    .description('find published contexts; without words, those that were published last')
    .argument('[words...]', 'words, or their beginnings, in name, summary, tags and the name of the owner')
    .option('--tag <tag>', 'only those with this tag')
    .option('--owner <login>', 'only those of this person')
  search.action((words: readonly string[], options: SearchOptions) =>
    host.run(search, (world) => searchMarket(world, words, options)),
  )

  addMarketShow(parent, host)
  addMarketPublish(parent, host)
  addMarketDeprecate(parent, host)
  addMarketOpinions(parent, host)
  addMarketLink(parent, host)
  addMarketCounting(parent, host)

  const withdraw = parent
    .command('withdraw')
    .description('take a version out of the market; machines that have it keep it')
    .argument('<context>', 'NAME@VERSION')
    .option('--cluster', 'it is the definition of a cluster')
  withdraw.action((name: string, { cluster = false }: { cluster?: boolean }) =>
    host.run(withdraw, (world) => withdrawVersion(world, name, cluster)),
  )
}

async function searchMarket(
  world: CliWorld,
  words: readonly string[],
  { tag, owner }: SearchOptions,
): Promise<ExitCode> {
  const api = await openServer(world)
  const { items: entries, nextCursor } = await api.market.list({
    limit: MOST_SHOWN,
    ...(words.length === 0 ? {} : { query: words.join(' ') }),
    ...(tag === undefined ? {} : { tag }),
    ...(owner === undefined ? {} : { owner }),
    signal: world.signal,
  })
  const rows = entries.map((entry) => [
    referenceOf(entry),
    isCluster(entry) ? 'cluster' : 'context',
    String(entry.version),
    `${entry.deprecation === undefined ? '' : '(deprecated) '}${entry.summary}`,
  ])
  const table = formatTable(world.terminal, ['NAME', 'IS A', 'VERSION', 'FOR'], rows)
  world.terminal.print(rows.length === 0 ? 'Nothing found.' : table)
  if (rows.length === 0)
    world.terminal.note('Try fewer words. "muster market search" alone lists what was published last.')
  if (nextCursor !== undefined) world.terminal.note(`These are the first ${MOST_SHOWN}. Add a word to see fewer.`)
  world.terminal.printJson({ entries })
  return EXIT.done
}

async function withdrawVersion(world: CliWorld, input: string, isOfCluster: boolean): Promise<ExitCode> {
  const wanted = parseContextName(input)
  const { version } = wanted
  if (version === undefined) throw new CliError('usage', 'Which version?', { hint: `Write ${wanted.name}@VERSION.` })
  const api = await openServer(world)
  const { id, name } = await findOwnThing(world, api, wanted, isOfCluster)
  await api.market.withdraw(id, version, { signal: world.signal })
  world.terminal.print(`${printable(name)}@${version} is no longer in the market. Whoever has it keeps it.`)
  world.terminal.printJson({ id, version })
  return EXIT.done
}
