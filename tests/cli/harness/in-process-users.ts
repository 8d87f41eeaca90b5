import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { signUp } from '../../running/account.ts'
import { type CommandLine, createCommandLine } from './command-line.ts'
import type { EndedHere } from './in-process-cli.ts'
import { type CoordinatorHere, startCoordinatorHere } from './in-process-coordinator.ts'

/** A coordinator with users whose CLIs have full permissions. */
export interface PeopleHere {
  /** The coordinator's URL. */
  readonly url: string
  readonly store: CoordinatorHere['store']
  readonly cli: CommandLine
  /** Runs `muster` as one of them. */
  as(login: string, args: readonly string[], stdin?: string, clock?: Clock): Promise<EndedHere>
  stop(): Promise<void>
}

/** Starts the coordinator and creates an account for each login. */
export async function startPeopleHere(logins: readonly string[]): Promise<PeopleHere> {
  const coordinator = await startCoordinatorHere()
  const cli = createCommandLine(coordinator.url)
  const tokens = new Map<string, string>()
  for (const login of logins) {
    const { api } = await signUp(coordinator.url, login)
    const request = { name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 }
    tokens.set(login, (await api.accounts.createToken(request)).token)
  }
  return {
    url: coordinator.url,
    store: coordinator.store,
    cli,
    as: (login, args, stdin = '', clock = systemClock) =>
      cli.run(args, { env: { MUSTER_TOKEN: tokens.get(login) ?? '' }, stdin, clock }),
    async stop() {
      cli[Symbol.dispose]()
      await coordinator.stop()
    },
  }
}
