import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { signUp } from '../running/account.ts'
import { until } from '../until.ts'
import { type CommandLine, createCommandLine } from './harness/command-line.ts'
import { type CoordinatorHere, startCoordinatorHere } from './harness/in-process-coordinator.ts'

const PASSWORD = 'a long enough password'

let coordinator: CoordinatorHere
let cli: CommandLine
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  await signUp(coordinator.url, 'alice', PASSWORD)
})
afterAll(() => coordinator.stop())
beforeEach(() => {
  cli = createCommandLine()
})
afterEach(() => cli[Symbol.dispose]())

const atServer = (...args: readonly string[]) => ['--server', coordinator.url, ...args]
const loginByPassword = () =>
  cli.run(atServer('login', '--login', 'alice', '--password-stdin'), { stdin: `${PASSWORD}\n` })

describe('muster login', () => {
  test('with a password stores a token in an owner-only file and never stores the password', async () => {
    expect(await loginByPassword()).toMatchObject({ code: 0, stdout: expect.stringContaining('as alice until') })
    const stored = cli.credentials()
    expect(stored?.mode).toBe(0o600)
    expect(stored?.text).toContain('mst_')
    expect(stored?.text).not.toContain(PASSWORD)
    expect(await cli.run(['whoami'])).toMatchObject({ code: 0, stdout: expect.stringContaining('alice') })
  })

  test('with a wrong password stores nothing, and exits 77', async () => {
    const ended = await cli.run(atServer('login', '--login', 'alice', '--password-stdin'), { stdin: 'wrong password' })
    expect(ended).toMatchObject({ code: 77, stderr: expect.stringContaining('error[wrong-credentials]') })
    expect(cli.credentials()).toBeUndefined()
  })

  test('with a token on standard input validates it first', async () => {
    const refused = await cli.run(atServer('login', '--token-stdin'), { stdin: 'mst_nonsense\n' })
    expect(refused).toMatchObject({ code: 77 })
    expect(refused.stderr + refused.stdout).not.toContain('mst_nonsense')
    expect(cli.credentials()).toBeUndefined()
    const empty = await cli.run(atServer('login', '--token-stdin'), { stdin: '' })
    expect(empty).toMatchObject({ code: 65, stderr: expect.stringContaining('has no token') })
  })

  test('with the device flow shows a code, waits for approval in a browser and signs in', async () => {
    const browser = await signUp(coordinator.url, 'bob')
    const login = cli.start(atServer('login', '--json'))
    const code = await until('a one-time code', () => /"userCode":"([A-Z]{4}-[A-Z]{4})"/.exec(login.stderr())?.[1])
    expect(login.stderr()).toContain(coordinator.url)
    expect((await browser.api.accounts.pendingDevice(code)).clientName).toMatch(/^muster on /)
    await browser.api.accounts.approveDevice({ userCode: code })
    const ended = await login.ended
    expect(ended.code).toBe(0)
    expect(JSON.parse(ended.stdout)).toMatchObject({ server: coordinator.url, login: 'bob' })
    expect(JSON.parse((await cli.run(['whoami', '--json'])).stdout)).toMatchObject({ login: 'bob' })
  })

  test('interrupted by Ctrl-C stores nothing and exits 1', async () => {
    const login = cli.start(atServer('login'))
    await until('a one-time code', () => (login.stderr().includes('Waiting') ? true : undefined))
    const ended = await login.stop('SIGINT')
    expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining('Stopped.') })
    expect(cli.credentials()).toBeUndefined()
  })

  test.each([
    [['login', '--password-stdin']],
    [['login', '--login', 'alice']],
    [['login', '--password-stdin', '--token-stdin', '--login', 'a']],
  ])('rejects conflicting options: %j', async (args) => {
    expect(await cli.run(atServer(...args), { stdin: 'x' })).toMatchObject({ code: 64 })
  })

  test('warns about an unencrypted coordinator, except on loopback', async () => {
    expect((await loginByPassword()).stderr).not.toContain('warning')
    const plain = await cli.run(['--server', 'http://muster.invalid', 'login', '--token-stdin'], { stdin: 'x' })
    expect(plain).toMatchObject({ code: 69, stderr: expect.stringMatching(/warning: .*not encrypted/) })
  })
})

describe('muster logout', () => {
  test('revokes the token and forgets it', async () => {
    await loginByPassword()
    const token = JSON.parse(cli.credentials()?.text ?? '').signIns[coordinator.url].token
    expect(await cli.run(['logout'])).toMatchObject({ code: 0, stdout: expect.stringContaining('Signed out') })
    expect(cli.credentials()?.text).not.toContain(token)
    const reused = await cli.run(atServer('whoami'), { env: { MUSTER_TOKEN: token } })
    expect(reused).toMatchObject({ code: 77 })
  })

  test('removes the token even if the coordinator is unreachable, and reports that', async () => {
    const gone = await startCoordinatorHere()
    await signUp(gone.url, 'alice', PASSWORD)
    const login = ['--server', gone.url, 'login', '--login', 'alice', '--password-stdin']
    await cli.run(login, { stdin: PASSWORD })
    await gone.stop()
    const ended = await cli.run(['logout'])
    expect(ended).toMatchObject({ code: 0, stderr: expect.stringContaining('the token is still valid') })
    expect(cli.credentials()?.text).not.toContain('mst_')
  })

  test('reports when not signed in', async () => {
    expect(await cli.run(atServer('logout'))).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('not signed in'),
    })
  })
})

describe('a command that needs a coordinator', () => {
  test('says how to sign in when none is known, and exits 64', async () => {
    const ended = await cli.run(['context', 'list'])
    expect(ended).toMatchObject({ code: 64, stderr: expect.stringContaining('muster login --server URL') })
  })

  test('names the commands that replace a rejected token', async () => {
    const ended = await cli.run(atServer('context', 'list'), { env: { MUSTER_TOKEN: `mst_${'a'.repeat(43)}` } })
    expect(ended).toMatchObject({ code: 77, stderr: expect.stringMatching(/"muster login".*"muster up"/) })
  })

  test.each(['up', 'down'])('status says how to finish an interrupted %s', async (command) => {
    const phase = command === 'down' ? 'removing' : 'planned'
    const record = { id: 'gw0123456789', cloudName: 'north', phase, hasCoordinator: true, hostKeys: [] }
    await writePrivateFile(join(cli.folder, `config/muster/gateways/${record.id}.json`), record)
    for (const args of [['status'], ['status', 'lab']])
      expect((await cli.run(args)).stderr).toContain(`Run "muster ${command}" again`)
  })

  test('says how to sign in when there is no token for it, and exits 77', async () => {
    const ended = await cli.run(atServer('context', 'list'))
    expect(ended).toMatchObject({ code: 77, stderr: expect.stringContaining('error[not-signed-in]') })
  })

  test('prefers the token in MUSTER_TOKEN', async () => {
    await loginByPassword()
    expect(await cli.run(['whoami'], { env: { MUSTER_TOKEN: 'mst_other' } })).toMatchObject({ code: 77 })
  })

  test('reports that nothing is listening and exits 69', async () => {
    const gone = await startCoordinatorHere()
    await gone.stop()
    const ended = await cli.run(['--server', gone.url, 'machine', 'list', '--json'], { env: { MUSTER_TOKEN: 'x' } })
    expect(ended).toMatchObject({ code: 69, stdout: '' })
    expect(JSON.parse(ended.stderr)).toMatchObject({
      error: { code: 'unreachable', kind: 'refused', hint: expect.stringContaining('port') },
    })
  })

  test.each(['ftp://x', 'https://user@x', 'https://x/?a=b', ' '])('refuses the address %j', async (server) => {
    const ended = await cli.run(['--server', server, 'whoami'])
    expect(ended).toMatchObject({ code: 64, stderr: expect.stringContaining('error[') })
  })

  test('refuses a stored sign-in that others may read, and exits 78', async () => {
    await loginByPassword()
    chmodSync(cli.credentialsFile, 0o644)
    const ended = await cli.run(['whoami'])
    expect(ended).toMatchObject({ code: 78, stderr: expect.stringContaining('chmod 600') })
  })

  test.each([
    ['{', 'is damaged'],
    ['{"version":2}', 'was written by a newer version'],
    ['[]', 'is damaged'],
  ])('rejects an unreadable stored sign-in: %s', async (content, problem) => {
    await loginByPassword()
    const { writeFileSync } = await import('node:fs')
    writeFileSync(cli.credentialsFile, content)
    expect(await cli.run(['whoami'])).toMatchObject({
      code: 78,
      stderr: expect.stringContaining(`credentials.json ${problem}`),
    })
  })
})
