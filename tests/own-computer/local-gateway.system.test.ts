import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { launchChromium, openPage } from '../browser/chromium.ts'
import { signUp } from '../running/account.ts'
import { until } from '../until.ts'
import { type Computer, createComputer } from './computer.ts'
import { processesOf, reboot } from './processes.ts'

const TIMEOUT_MS = 900_000
/** It has no machines, so nothing has to boot. */
const IDLE_CLUSTER = `apiVersion: muster/v1
kind: Cluster
metadata: { name: idle }
services: [{ name: worker, type: scalable, min: 0, max: 1 }]
clouds: [{ agent: local }]
`
const UP = 'muster up idle/idle.yaml --yes'

describe('the background processes of the local cloud', { tags: ['own-computer'], timeout: TIMEOUT_MS }, () => {
  let computer: Computer
  beforeAll(async () => {
    computer = await createComputer()
    await computer.write('idle/idle.yaml', IDLE_CLUSTER)
  }, TIMEOUT_MS)
  afterAll(() => computer?.[Symbol.asyncDispose]())

  test('are suggested without credentials, and not started by a plan that is refused', async () => {
    await expect(computer.run('muster up --yes')).rejects.toThrow(/no-credentials.*muster up --cloud local/s)
    await expect(computer.run('muster up --cloud local --set memory_gib=3 --yes')).rejects.toThrow(
      /room for 0 of 1.*memory_gib=N/s,
    )
    expect(processesOf(computer)).toEqual([])
  })

  test('exist once after "up" was killed at each step, and are kept by the next one', async () => {
    for (const step of ['Starting muster-coordinator', 'Enrolling', 'Starting muster-cloud-agent', 'Deploying']) {
      const up = computer.start(`exec ${UP}`)
      await until(step, () => up.stderr().includes(step) || up.child.exitCode !== null || undefined, {
        timeoutMs: TIMEOUT_MS,
      })
      await up.stop('SIGKILL')
      expect(up.stderr()).toContain(step)
    }
    expect(await computer.run(UP)).toContain('idle: ready')
    const processes = processesOf(computer)
    expect(processes).toHaveLength(2)
    await computer.run(UP)
    expect(processesOf(computer)).toEqual(processes)
  })

  test('serve the pages, to which "muster open" signs a browser in', async () => {
    const open = computer.start('exec muster open --no-browser')
    const [url = '', ...ports] = await until(
      'the link',
      () => /http:\/\/localhost:(\d+)\S+port=(\d+)/.exec(open.stderr()) ?? undefined,
    )
    for (const port of ports) await computer.expose(Number(port))
    await using browser = await launchChromium()
    const { page } = await openPage(browser)
    await page.goto(url)
    expect(await open.ended).toMatchObject({ code: 0, stderr: expect.stringContaining('Linked') })
    await page.getByRole('link', { name: 'Clouds' }).first().click()
    await page.getByRole('link', { name: 'local' }).first().waitFor()
  })

  test('start again after a reboot, once their ports are free', async () => {
    const { port } = new URL(JSON.parse(await computer.run('muster whoami --json')).server)
    await reboot(computer)
    await expect(computer.run('muster cluster list')).rejects.toThrow('To start it, run "muster up"')
    const other = computer.start(
      `exec node -e "net.createServer((s) => s.destroy()).listen(${port}, '127.0.0.1', () => console.log('on'))"`,
    )
    await until('the other program', () => other.stdout() || undefined)
    await expect(computer.run(UP)).rejects.toThrow(`needs port ${port}`)
    await other.stop()
    await computer.run(UP)
    expect(await computer.run('muster cloud list')).toMatch(/local +ready/)
  })

  test('are removed by "down", also after a reboot', async () => {
    await reboot(computer)
    await computer.run('muster down --yes')
    expect(await computer.run('ls .local/state/muster/local')).toBe('')
    await expect(computer.run('muster whoami')).rejects.toThrow('no-server')
  })

  test('include no coordinator if she is signed in to one', async () => {
    const { url } = await computer.startCoordinator()
    const { login, password } = await signUp(url)
    await computer.write('password', password)
    await computer.run(`muster login --server ${url} --login ${login} --password-stdin < password`)
    expect(await computer.run(UP)).toContain('idle: ready')
    expect(processesOf(computer)).toHaveLength(1)
    await computer.run('muster down --yes')
    expect(processesOf(computer)).toEqual([])
    expect(await computer.run('muster whoami')).toContain(login)
  })
})
