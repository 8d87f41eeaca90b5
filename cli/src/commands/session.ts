import { allItems } from '@muster/protocol/api/paging.ts'
import { browserName } from '@muster/protocol/format/browser-name.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import type { SessionInfo } from '@muster/protocol/wire/accounts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../confirmed-session.ts'
import { openServer } from '../server.ts'
import { isMeant, shortId } from '../short-id.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

interface EndOptions extends Confirmation {
  readonly all?: boolean
}

/** `muster session …` */
export function addSessionCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('list the browsers that are signed in to your account')
  list.action(() => host.run(list, listSessions))

  const end = parent
    .command('end')
    .description('sign a browser out')
    .argument('[session]', 'its id in the list')
    .option('--all', 'sign all of them out')
  addConfirmation(end)
  end.action((wanted: string | undefined, options: EndOptions) =>
    host.run(end, (world) => endSessions(world, wanted, options)),
  )
}

async function listSessions(world: CliWorld): Promise<ExitCode> {
  const { accounts } = await openServer(world)
  const sessions = await allItems((page) => accounts.listSessions(page), { signal: world.signal })
  const rows = sessions.map(({ id, userAgent, createdAt, lastUsedAt }) => [
    shortId(id),
    browserName(userAgent),
    timeAgo(world, createdAt),
    timeAgo(world, lastUsedAt),
  ])
  const head = ['ID', 'BROWSER', 'SIGNED IN', 'LAST USED']
  world.terminal.print(rows.length === 0 ? 'No browser is signed in.' : formatTable(world.terminal, head, rows))
  world.terminal.note('Command lines have tokens: muster token list')
  world.terminal.printJson({ sessions })
  return EXIT.done
}

async function endSessions(
  world: CliWorld,
  wanted: string | undefined,
  { all = false, ...confirmation }: EndOptions,
): Promise<ExitCode> {
  if (all === (wanted !== undefined)) {
    throw new CliError('usage', 'Name one session, or use --all', { hint: 'See them with "muster session list".' })
  }
  const { accounts } = await openServer(world)
  const { signal } = world
  // Listed before this command begins a session of its own.
  const sessions = await allItems((page) => accounts.listSessions(page), { signal })
  const ending = wanted === undefined ? sessions : [findSession(sessions, wanted)]
  await inConfirmedSession(world, confirmation, 'sign browsers out', async (api) => {
    for (const { id } of ending) await api.accounts.endSession(id, { signal })
  })
  world.terminal.print(`${countWords(ending.length, 'browser')} signed out.`)
  world.terminal.printJson({ endedSessions: ending.map(({ id }) => id) })
  return EXIT.done
}

/** @throws {CliError} not-found */
function findSession(sessions: readonly SessionInfo[], wanted: string): SessionInfo {
  const found = sessions.find(({ id }) => isMeant(id, wanted))
  if (found !== undefined) return found
  throw new CliError('not-found', `No browser is signed in with the id "${wanted}"`, {
    hint: 'See them with "muster session list".',
  })
}
