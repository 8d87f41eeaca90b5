import type { ApiClient } from '@muster/protocol/api/client.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { expect } from 'vitest'
import { type CommandLine, createCommandLine } from '../cli/harness/command-line.ts'
import type { EndedHere } from '../cli/harness/in-process-cli.ts'
import { signUp } from '../running/account.ts'

/** A person with an account, whose `muster` is signed in. */
export interface PersonAtTerminal {
  readonly api: ApiClient
  readonly cli: CommandLine
  /** The value of MUSTER_TOKEN for commands that `cli` starts. */
  readonly token: string
  /** Runs `muster` without checking its exit code. */
  attempt(...args: readonly string[]): Promise<EndedHere>
  /** Runs `muster`, which must succeed; `--password-stdin` gets the password. @returns what it printed */
  muster(...args: readonly string[]): Promise<string>
}

/** Signs up a user. `stack` removes the CLI's files. */
export async function createPersonAtTerminal(
  stack: AsyncDisposableStack,
  url: string,
  login?: string,
): Promise<PersonAtTerminal> {
  const { api, password } = await signUp(url, login)
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const cli = stack.use(createCommandLine(url))
  const attempt = (...args: readonly string[]) =>
    cli.run(args, {
      env: { MUSTER_TOKEN: token },
      ...(args.includes('--password-stdin') ? { stdin: `${password}\n` } : {}),
    })
  return {
    api,
    cli,
    token,
    attempt,
    async muster(...args) {
      const ended = await attempt(...args)
      expect(ended.code, `${args.join(' ')}\n${ended.stdout}${ended.stderr}`).toBe(0)
      return ended.stdout
    },
  }
}
