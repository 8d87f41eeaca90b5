import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { startProgram } from '../program.ts'
import { signUp } from '../running/account.ts'

test('the executable seals a context with no more CPU time than the sources need', { timeout: 600_000 }, async () => {
  const coordinator = await startCoordinatorHere()
  onTestFinished(() => coordinator.stop())
  const { api } = await signUp(coordinator.url, 'alice')
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  using cli = createCommandLine(coordinator.url)
  const file = cli.file('a.context', '[cernvm]\norganisations=ALICE\n')
  const env = { MUSTER_SERVER: coordinator.url, MUSTER_TOKEN: token, XDG_CONFIG_HOME: `${file}.d`, TIMEFORMAT: '%U' }

  async function cpuSeconds(name: string, ...program: readonly string[]): Promise<number> {
    const args = [...program, 'context', 'save', file, '--name', name, '--seal', '--passphrase-file', '-']
    const { code, stderr } = await startProgram('bash', ['-c', 'time "$@"', '-', ...args], {
      env,
      stdin: 'correct horse\n',
    }).ended
    expect(code, stderr).toBe(0)
    return Number(stderr.trim().split('\n').at(-1))
  }

  const built = await cpuSeconds('built', (await cachedBuild({ name: 'muster' })).file)
  // Relative, so that it holds on any machine. Slow calls between chunks made it eleven times as much.
  expect(built).toBeLessThan(2 * (await cpuSeconds('source', process.execPath, 'cli/src/main.ts')))
  expect((await api.contexts.list()).items.map(({ latest }) => latest.format)).toEqual(['age', 'age'])
})
