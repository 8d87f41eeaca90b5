import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatDay, formatTime } from '@muster/protocol/format/time.ts'
import { ALL_SCOPES, type ApiToken, type Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../auth/confirmed-session.ts'
import { openServer } from '../auth/server.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { requireNewFile, writeNewFile } from '../files/new-file.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { matchesId, shortId } from '../terminal/short-id.ts'
import { formatTable } from '../terminal/table.ts'

interface CreateOptions extends Confirmation {
  readonly scope: readonly Scope[]
  readonly days: number
  readonly out?: string
}

const MAX_DAYS = 366
const EXAMPLES = `
Examples:
  muster token create nightly --scope contexts:read --scope machines:read
  muster token create nightly --scope contexts:write --days 7 --out nightly.token
  MUSTER_TOKEN=$(cat nightly.token) muster context list

Only the token is written to standard output. It is not shown again.`

/** `muster token …` */
export function addTokenCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('List your API tokens')
  list.action(() => host.run(list, listTokens))

  const create = parent
    .command('create')
    .description('Create an API token with limited scopes')
    .argument('<name>', 'Name that identifies the token later')
    .addOption(
      new Option('--scope <scope>', 'Scope to grant (repeatable)')
        .choices(ALL_SCOPES)
        .argParser(collectScope)
        .makeOptionMandatory(),
    )
    .option('--days <number>', `Days until the token expires, 1 to ${MAX_DAYS}`, readDays, 90)
    .option('--out <path>', 'Write the token to a new file readable only by you')
    .addHelpText('after', EXAMPLES)
  addConfirmation(create)
  create.action((name: string, options: CreateOptions) => host.run(create, (deps) => createToken(deps, name, options)))

  const revoke = addConfirmation(parent.command('revoke'))
    .description('Revoke an API token')
    .argument('<token>', 'Token name or ID (not the token itself)')
  revoke.action((reference: string, options: Confirmation) =>
    host.run(revoke, (deps) => revokeToken(deps, reference, options)),
  )
}

function collectScope(text: string, before: readonly Scope[] = []): readonly Scope[] {
  const scope = ALL_SCOPES.find((one) => one === text)
  if (scope === undefined) throw new InvalidArgumentError(`Allowed choices are ${ALL_SCOPES.join(', ')}.`)
  return [...new Set([...before, scope])]
}

function readDays(text: string): number {
  const days = Number(text)
  if (Number.isInteger(days) && days >= 1 && days <= MAX_DAYS) return days
  throw new InvalidArgumentError(`Expected an integer from 1 to ${MAX_DAYS}.`)
}

async function listTokens(deps: CliDeps): Promise<ExitCode> {
  const tokens = await readTokens(deps)
  const rows = tokens.map(({ id, name, scopes, lastUsedAt, expiresAt, isCurrent }) => [
    shortId(id),
    isCurrent ? `${name} (this one)` : name,
    scopes.length === ALL_SCOPES.length ? 'all' : scopes.join(', '),
    lastUsedAt === undefined ? 'never' : timeAgo(deps, lastUsedAt),
    formatDay(expiresAt),
  ])
  const head = ['ID', 'NAME', 'SCOPES', 'LAST USED', 'EXPIRES']
  deps.terminal.print(rows.length === 0 ? 'No tokens.' : formatTable(deps.terminal, head, rows))
  deps.terminal.printJson({ tokens })
  return EXIT.done
}

async function readTokens(deps: CliDeps): Promise<readonly ApiToken[]> {
  const { accounts } = await openServer(deps)
  return await allItems((page) => accounts.listTokens(page), { signal: deps.signal })
}

async function createToken(deps: CliDeps, name: string, options: CreateOptions): Promise<ExitCode> {
  const { scope, days, out, ...confirmation } = options
  requireNewFile(out)
  const { terminal, signal } = deps
  const request = { name, scopes: [...scope], expiresInDays: days }
  const { token, info } = await inConfirmedSession(deps, confirmation, 'create a token', ({ accounts }) =>
    accounts.createToken(request, { signal }),
  )
  terminal.note(`This token expires ${formatTime(info.expiresAt)}. Treat it like a password.`)
  if (out === undefined) {
    terminal.print(token)
    terminal.printJson({ token, info })
    return EXIT.done
  }
  await writeNewFile(out, `${token}\n`)
  terminal.note(`Wrote the token to ${out}.`)
  terminal.printJson({ file: out, info })
  return EXIT.done
}

async function revokeToken(deps: CliDeps, reference: string, options: Confirmation): Promise<ExitCode> {
  const { id, name, isCurrent } = findToken(await readTokens(deps), reference)
  await inConfirmedSession(deps, options, 'revoke a token', ({ accounts }) =>
    accounts.revokeToken(id, { signal: deps.signal }),
  )
  deps.terminal.print(`Revoked token "${printable(name)}".`)
  if (isCurrent) deps.terminal.note('This CLI was using that token. Sign in again with "muster login".')
  deps.terminal.printJson({ tokenId: id, name })
  return EXIT.done
}

/** @throws {CliError} not-found, usage */
function findToken(tokens: readonly ApiToken[], reference: string): ApiToken {
  const found = tokens.filter(({ id, name }) => name === reference || matchesId(id, reference))
  const [first, second] = found
  // Do not echo the argument: it may be the secret token itself.
  if (first === undefined) {
    throw new CliError('not-found', 'You have no token with that name', {
      hint: 'Run "muster token list" to see your tokens.',
    })
  }
  if (second === undefined) return first
  throw new CliError('usage', `Multiple tokens are named "${first.name}"`, {
    hint: `Specify one by ID: ${found.map(({ id }) => shortId(id)).join(', ')}`,
  })
}
