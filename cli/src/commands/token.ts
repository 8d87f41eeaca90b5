import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { dayWords, timeWords } from '@muster/protocol/format/time.ts'
import { ALL_SCOPES, type ApiToken, type Scope } from '@muster/protocol/wire/accounts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { timeAgo } from '../age.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../confirmed-session.ts'
import { requireFree, writeNewFile } from '../new-file.ts'
import { openServer } from '../server.ts'
import { isMeant, shortId } from '../short-id.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

interface CreateOptions extends Confirmation {
  readonly scope: readonly Scope[]
  readonly days: number
  readonly out?: string
}

const MOST_DAYS = 366
const EXAMPLES = `
Examples:
  muster token create nightly --scope contexts:read --scope machines:read
  muster token create nightly --scope contexts:write --days 7 --out nightly.token
  MUSTER_TOKEN=$(cat nightly.token) muster context list

The token alone is on standard output. It is shown only this once.`

/** `muster token …` */
export function addTokenCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('list the tokens of your command lines and scripts')
  list.action(() => host.run(list, listTokens))

  const create = parent
    .command('create')
    .description('make a token for a script, which may do no more than you say')
    .argument('<name>', 'what it is for, so that you recognize it later')
    .addOption(
      new Option('--scope <scope>', 'what it may do; may be repeated')
        .choices(ALL_SCOPES)
        .argParser(collectScope)
        .makeOptionMandatory(),
    )
    .option('--days <number>', `how long it holds, 1 to ${MOST_DAYS}`, readDays, 90)
    .option('--out <file>', 'write the token to a new file that only you can read')
    .addHelpText('after', EXAMPLES)
  addConfirmation(create)
  create.action((name: string, options: CreateOptions) =>
    host.run(create, (world) => createToken(world, name, options)),
  )

  const revoke = addConfirmation(parent.command('revoke'))
    .description('take a token back; whoever has it can do nothing with it any more')
    .argument('<token>', 'its name, or its id in the list; never the token itself')
  revoke.action((wanted: string, options: Confirmation) =>
    host.run(revoke, (world) => revokeToken(world, wanted, options)),
  )
}

function collectScope(text: string, before: readonly Scope[] = []): readonly Scope[] {
  const scope = ALL_SCOPES.find((one) => one === text)
  if (scope === undefined) throw new InvalidArgumentError(`Allowed choices are ${ALL_SCOPES.join(', ')}.`)
  return [...new Set([...before, scope])]
}

function readDays(text: string): number {
  const days = Number(text)
  if (Number.isInteger(days) && days >= 1 && days <= MOST_DAYS) return days
  throw new InvalidArgumentError(`It must be a whole number from 1 to ${MOST_DAYS}.`)
}

async function listTokens(world: CliWorld): Promise<ExitCode> {
  const tokens = await readTokens(world)
  const rows = tokens.map(({ id, name, scopes, lastUsedAt, expiresAt, isCurrent }) => [
    shortId(id),
    isCurrent ? `${name} (this one)` : name,
    scopes.length === ALL_SCOPES.length ? 'everything' : scopes.join(', '),
    lastUsedAt === undefined ? 'never' : timeAgo(world, lastUsedAt),
    dayWords(expiresAt),
  ])
  const head = ['ID', 'NAME', 'MAY', 'LAST USED', 'UNTIL']
  world.terminal.print(rows.length === 0 ? 'No tokens.' : formatTable(world.terminal, head, rows))
  world.terminal.printJson({ tokens })
  return EXIT.done
}

async function readTokens(world: CliWorld): Promise<readonly ApiToken[]> {
  const { accounts } = await openServer(world)
  return await allItems((page) => accounts.listTokens(page), { signal: world.signal })
}

async function createToken(world: CliWorld, name: string, options: CreateOptions): Promise<ExitCode> {
  const { scope, days, out, ...confirmation } = options
  requireFree(out)
  const { terminal, signal } = world
  const wish = { name, scopes: [...scope], expiresInDays: days }
  const { token, info } = await inConfirmedSession(world, confirmation, 'make a token', ({ accounts }) =>
    accounts.createToken(wish, { signal }),
  )
  terminal.note(`This token holds until ${timeWords(info.expiresAt)}. Keep it like a password.`)
  if (out === undefined) {
    terminal.print(token)
    terminal.printJson({ token, info })
    return EXIT.done
  }
  await writeNewFile(out, `${token}\n`)
  terminal.note(`It is in ${out}.`)
  terminal.printJson({ file: out, info })
  return EXIT.done
}

async function revokeToken(world: CliWorld, wanted: string, options: Confirmation): Promise<ExitCode> {
  const { id, name, isCurrent } = findToken(await readTokens(world), wanted)
  await inConfirmedSession(world, options, 'revoke a token', ({ accounts }) =>
    accounts.revokeToken(id, { signal: world.signal }),
  )
  world.terminal.print(`The token "${printable(name)}" is worth nothing any more.`)
  if (isCurrent) world.terminal.note('It was that of this command line. Sign in again with "muster login".')
  world.terminal.printJson({ tokenId: id, name })
  return EXIT.done
}

/** @throws {CliError} not-found, usage */
function findToken(tokens: readonly ApiToken[], wanted: string): ApiToken {
  const found = tokens.filter(({ id, name }) => name === wanted || isMeant(id, wanted))
  const [first, second] = found
  // What was given may be the token itself, which belongs in no message.
  if (first === undefined) {
    throw new CliError('not-found', 'You have no token of that name', { hint: 'See them with "muster token list".' })
  }
  if (second === undefined) return first
  throw new CliError('usage', `Several tokens are named "${first.name}"`, {
    hint: `Name one by its id: ${found.map(({ id }) => shortId(id)).join(', ')}`,
  })
}
