import { allItems } from '@muster/protocol/api/paging.ts'
import { browserName } from '@muster/protocol/format/browser-name.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { SessionInfo } from '@muster/protocol/wire/accounts/accounts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../auth/confirmed-session.ts'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { matchesId, shortId } from '../terminal/short-id.ts'
import { formatTable } from '../terminal/table.ts'

interface EndOptions extends Confirmation {
  readonly all?: boolean
}

/** `muster session …` */
export function addSessionCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('List the browsers signed in to your account')
  list.action(() => host.run(list, listSessions))

  const end = parent
    .command('end')
    .description('Sign out a browser')
    .argument('[session]', 'Session ID from "muster session list"')
    .option('--all', 'Sign out all browsers')
  addConfirmation(end)
  end.action((reference: string | undefined, options: EndOptions) =>
    host.run(end, (deps) => endSessions(deps, reference, options)),
  )
}

async function listSessions(deps: CliDeps): Promise<ExitCode> {
  const { accounts } = await openServer(deps)
  const sessions = await allItems((page) => accounts.listSessions(page), { signal: deps.signal })
  const rows = sessions.map(({ id, userAgent, createdAt, lastUsedAt }) => [
    shortId(id),
    browserName(userAgent),
    timeAgo(deps, createdAt),
    timeAgo(deps, lastUsedAt),
  ])
  const head = ['ID', 'BROWSER', 'SIGNED IN', 'LAST USED']
  deps.terminal.print(rows.length === 0 ? 'No browser is signed in.' : formatTable(deps.terminal, head, rows))
  deps.terminal.note('CLIs use tokens instead of sessions. See: muster token list')
  deps.terminal.printJson({ sessions })
  return EXIT.done
}

async function endSessions(
  deps: CliDeps,
  reference: string | undefined,
  { all = false, ...confirmation }: EndOptions,
): Promise<ExitCode> {
  if (all === (reference !== undefined)) {
    throw new CliError('usage', 'Specify either a session or --all', {
      hint: 'Run "muster session list" to see active sessions.',
    })
  }
  const { accounts } = await openServer(deps)
  const { signal } = deps
  // List sessions before this command starts its own.
  const sessions = await allItems((page) => accounts.listSessions(page), { signal })
  const ending = reference === undefined ? sessions : [findSession(sessions, reference)]
  await inConfirmedSession(deps, confirmation, 'sign out browsers', async (api) => {
    for (const { id } of ending) await api.accounts.endSession(id, { signal })
  })
  deps.terminal.print(`${formatCount(ending.length, 'browser')} signed out.`)
  deps.terminal.printJson({ endedSessions: ending.map(({ id }) => id) })
  return EXIT.done
}

/** @throws {CliError} not-found */
function findSession(sessions: readonly SessionInfo[], reference: string): SessionInfo {
  const found = sessions.find(({ id }) => matchesId(id, reference))
  if (found !== undefined) return found
  throw new CliError('not-found', `No session has the ID "${reference}"`, {
    hint: 'Run "muster session list" to see active sessions.',
  })
}
