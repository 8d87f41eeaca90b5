import { readdirSync, readFileSync } from 'node:fs'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { parseDemoOptions } from '../../demo/options.ts'
import { PROJECT_ROOT, type RunningProgram, startProgram } from '../program.ts'
import { ownByPin } from '../running/own.ts'
import { until } from '../until.ts'

/** The entry point of `npm start`, which stops its children when it is signaled. */
const startWorld = (args: readonly string[], env: Readonly<Record<string, string>> = {}, isStdinOpen = false) =>
  startProgram(process.execPath, [join(PROJECT_ROOT, 'demo/start.ts'), '--idle', ...args], {
    ...{ env, isStdinOpen, orphanSignal: 'SIGTERM' },
  })
const LONG = { timeoutMs: 480_000 }
const runWorld = (...args: string[]) => startWorld(args).ended

/** What has to happen while there is no coordinator, in this order. */
const WITHOUT_COORDINATOR = [
  'a worker started in meadow',
  'the cluster overflowed to harbor',
  /kill the data server's machine in \w+ \(SIGKILL\)\n[\s\S]*?now points to the server in (meadow|harbor)/,
  'launched a replacement machine',
  'jobs are running on worker-harbor-0, worker-harbor-1, worker-meadow-0',
  'all 4 jobs ran, on 3 workers',
  'no workers remain, and harbor is empty',
] as const

test('the tour pairs a machine, deploys a cluster that follows its queue while the coordinator is dead, and deletes it', async () => {
  const { stdout, stderr, code } = await runWorld('--tour')
  expect(stdout.split('\n').filter((line) => line.includes('FAILED'))).toEqual([])
  expect(stdout, `exit code ${code}\n${stderr}`).toContain('all checks passed')
  const [, rest = ''] = stdout.split('kill the coordinator (SIGKILL)')
  const [alone = '', after = ''] = rest.split('restart the coordinator')
  const positions = WITHOUT_COORDINATOR.map((text) => alone.search(text))
  expect(positions).toEqual(positions.filter((position) => position >= 0).toSorted((one, other) => one - other))
  expect(alone).toMatch(/target 5 s: (met|MISSED)/)
  expect(after).toMatch(/opened harbor: no capacity for .* in meadow[\s\S]*closed harbor: it had no workers/)
  expect(after).toContain('both clouds report no remaining machines')
  expect(stderr).toBe('')
  expect(code).toBe(0)
}, 600_000)

test('the printed commands run jobs, even without the coordinator, which restarts when Enter is pressed', async () => {
  const world = startWorld([], {}, true)
  onTestFinished(async () => void (await world.stop()))
  const printed = (what: string, pattern: RegExp) => until(what, () => pattern.exec(world.stdout())?.[1], LONG)
  const submit = await printed('the command for jobs', /^ +(\/\S+\/submit) 8$/m)
  const coordinator = await printed('the command that kills the coordinator', /^ +kill -9 (\d+)$/m)
  expect(await startProgram('kill', ['-9', coordinator]).ended).toMatchObject({ code: 0 })
  await printed('word of its end', /(Press Enter to restart)/)

  expect(await startProgram(submit, ['2', 'echo "$MACHINE read $ANALYSIS_WEB"']).ended).toMatchObject({ code: 0 })
  const folder = dirname(submit)
  await until(
    'the end of both jobs',
    async () => (await readdir(join(folder, 'ended'))).length === 2 || undefined,
    LONG,
  )
  // On a busy machine the first cloud may be so slow that the second one is opened.
  for (const job of ['1', '2']) {
    expect(await readFile(join(folder, 'output', job), 'utf8')).toMatch(
      /^worker-(meadow|harbor)-\d read http:\/\/127[.\d]+:\d+\/\n$/,
    )
  }

  world.child.stdin?.write('\n')
  const next = await printed('its return', /The coordinator is back at .* kill -9 (\d+)\n/)
  expect(await startProgram('kill', ['-9', next]).ended).toMatchObject({ code: 0 })
  await printed('word of its second end', /Press Enter to restart[\s\S]*(Press Enter to restart)/)
  world.child.stdin?.write('\n')
  await printed('its second return', /coordinator is back[\s\S]*(coordinator is back)/)
  expect(await world.stop()).toMatchObject({ code: 0 })
}, 900_000)

test('the printed command for pairing again gives the machine a new PIN', async () => {
  const world = startWorld([])
  onTestFinished(async () => void (await world.stop()))
  const command = await until('the command', () => /^ +(bin\/muster-agent pair .*)$/m.exec(world.stdout())?.[1], LONG)
  const shownPin = () => [...world.stdout().matchAll(/console │.*\bPIN +([A-Z]{4}-[A-Z]{4})/g)].at(-1)?.[1]
  const first = await until('the first PIN', shownPin, LONG)
  const [url = '', login = '', password = ''] = await accountOf(world)
  const api = createApiClient({ baseUrl: url, random: systemRandom, fetch: createCookieFetch(fetch, url) })
  expect(await api.accounts.signIn({ login, password })).toMatchObject({ isOperator: true })
  await ownByPin({ api }, first)

  expect(await startProgram('sh', ['-c', `cd "$0" && ${command}`, PROJECT_ROOT]).ended).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`no longer belongs to ${login}`),
  })
  await until('a new PIN', () => shownPin() !== first || undefined, LONG)
}, 600_000)

test('a stop signal stops everything, even while the machine is still being created', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'muster-test-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const world = startWorld([], { TMPDIR: folder })
  await until('the first steps', () => (world.stdout().includes('Password') ? true : undefined), { timeoutMs: 60_000 })
  const { code } = await world.stop()
  expect(code).toBe(0)
  expect(await readdir(folder)).toEqual([])
})

/** Lists processes whose command line contains the folder, which are all processes of the demo in it. */
function processesIn(folder: string): readonly { readonly pid: number; readonly line: string }[] {
  return readdirSync('/proc').flatMap((name) => {
    const pid = Number(name)
    if (!Number.isInteger(pid)) return []
    try {
      const line = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ')
      return line.includes(folder) ? [{ pid, line }] : []
    } catch {
      return []
    }
  })
}

const accountOf = (world: RunningProgram) =>
  until('the account', () => /Web UI +(\S+)\s+Account +(\S+)\s+Password +(\S+)/.exec(world.stdout())?.slice(1), LONG)

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'muster-test-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

test('two instances do not conflict; one with --data resumes its state and reports when its coordinator exits', async () => {
  const folder = await temporaryFolder()
  const worlds = [startWorld(['--data', folder]), startWorld([])] as const
  const [kept, other] = await Promise.all(worlds.map(accountOf))
  expect(kept?.[0]).not.toBe(other?.[0])
  expect(kept?.[2]).not.toBe(other?.[2])
  expect(await runWorld('--data', folder)).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('Another npm start'),
  })
  await Promise.all(worlds.map((world) => world.stop()))

  const again = startWorld(['--data', folder])
  const [url = '', login = '', password = ''] = await accountOf(again)
  expect([login, password]).toEqual(kept?.slice(1))
  const fetchHere = createCookieFetch(fetch, url)
  const api = createApiClient({ baseUrl: url, random: systemRandom, fetch: fetchHere })
  await api.accounts.signIn({ login, password })
  expect((await api.contexts.list({ name: 'alice-desktop' })).items[0]?.description).toMatch(/^ALICE desktop: A graph/)
  // The demo's own session, used to re-enroll cloud agents, ends at that point.
  await expect.poll(async () => (await api.accounts.listSessions()).items).toHaveLength(1)

  const coordinator = processesIn(folder).find(({ line }) => line.includes(' serve '))
  if (coordinator === undefined) throw new Error('The coordinator is not running')
  process.kill(coordinator.pid, 'SIGTERM')
  expect(await again.ended).toMatchObject({ code: 1, stderr: expect.stringContaining('The coordinator exited') })
  expect(processesIn(folder)).toEqual([])
}, 900_000)

test.each(['SIGTERM', 'SIGKILL'] as const)(
  '%s to npm stops everything',
  async (signal) => {
    const folder = await temporaryFolder()
    const world = startProgram('npm', ['start', '--', '--data', folder], { orphanSignal: 'SIGTERM' })
    await accountOf(world)
    world.child.kill(signal)
    await until('everything to end', () => (processesIn(folder).length === 0 ? true : undefined), { timeoutMs: 60_000 })
  },
  600_000,
)

test('the printed command installs the CLI and the VM agent from the demo', async () => {
  const world = startWorld([])
  onTestFinished(async () => void (await world.stop()))
  const line = await until('the build', () => /downloads │ (?:ready|the build).*\n/.exec(world.stdout())?.[0], LONG)
  expect(line, world.stdout()).toContain('ready')
  const folder = await temporaryFolder()
  // The agent is installed only to be copied into VMs, so it is not executable here.
  const agent = '~/.local/lib/muster/muster-agent'
  const command = `${line.split('CLI: ')[1]} ~/.local/bin/muster --version; chmod +x ${agent}; ${agent} --version`
  const ended = await startProgram('sh', ['-ec', command], { env: { HOME: folder } }).ended
  expect(ended, ended.stderr).toMatchObject({ code: 0 })
}, 600_000)

test('an unknown option is a usage error with the next step', async () => {
  const { stderr, code } = await runWorld('--turbo')
  expect(stderr).toContain('--help')
  expect(code).toBe(64)
})

test('a folder with unrelated content is rejected', async () => {
  const { stderr, code } = await runWorld('--data', PROJECT_ROOT)
  expect(stderr).toContain('is not empty')
  expect(code).toBe(64)
})

test('options are parsed', () => {
  expect(parseDemoOptions(['--tour', '--data', 'x'])).toEqual({
    isTour: true,
    isIdle: false,
    isHelp: false,
    dataFolder: 'x',
  })
})
