import type { ApiClient } from '@muster/protocol/api/client.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { Category, ENTRY_KINDS, isCluster, MARKET_SORTS } from '@muster/protocol/wire/contexts/market.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, Option } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'

/** Maximum number of search results to print. */
const MAX_RESULTS = 50

type SearchOptions = Pick<
  NonNullable<Parameters<ApiClient['market']['list']>[0]>,
  'tag' | 'owner' | 'kind' | 'category' | 'sort'
>

/** `muster market search` */
export function addMarketSearch(parent: Command, host: CommandHost): void {
  const search = parent
    .command('search')
    .description('Search the market, or list its entries')
    .argument('[terms...]', 'Words or prefixes to match in the name, title, summary, tags or owner')
    .option('--tag <tag>', 'Filter by tag')
    .option('--owner <login>', 'Filter by owner')
    .addOption(new Option('--kind <kind>', 'Filter by kind').choices(ENTRY_KINDS))
    .addOption(new Option('--category <name>', 'Filter by category').choices(Category.enum))
    .addOption(new Option('--sort <order>', 'Sort order').choices(MARKET_SORTS))
  search.action((terms: readonly string[], options: SearchOptions) =>
    host.run(search, (deps) => searchMarket(deps, terms, options)),
  )
}

async function searchMarket(
  deps: CliDeps,
  terms: readonly string[],
  { tag, owner, kind, category, sort }: SearchOptions,
): Promise<ExitCode> {
  const api = await openServer(deps)
  const { items: entries, nextCursor } = await api.market.list({
    limit: MAX_RESULTS,
    ...(terms.length === 0 ? {} : { query: terms.join(' ') }),
    ...withoutUndefined({ tag, owner, kind, category, sort }),
    signal: deps.signal,
  })
  const rows = entries.map((entry) => [
    referenceOf(entry),
    isCluster(entry) ? 'cluster' : 'context',
    String(entry.version),
    entry.summary,
  ])
  const table = formatTable(deps.terminal, ['NAME', 'TYPE', 'VERSION', 'SUMMARY'], rows)
  deps.terminal.print(rows.length === 0 ? 'Nothing found.' : table)
  if (rows.length === 0)
    deps.terminal.note('Try fewer search terms. "muster market search" without terms lists all entries.')
  if (nextCursor !== undefined)
    deps.terminal.note(`Showing the first ${MAX_RESULTS} results. Add a search term to narrow them down.`)
  deps.terminal.printJson({ entries })
  return EXIT.done
}
