import { expect, test } from 'vitest'
import { createCloudHere } from '../../clouds/cloud-agent.ts'
import { createPersonAtTerminal } from '../../clouds/person-at-terminal.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { fallSilent } from '../../running/fall-silent.ts'
import { until } from '../../until.ts'
import { findViolationsInEachLayout } from '../accessibility.ts'
import { launchChromium, openPageOf } from '../chromium.ts'

const LONG = { timeout: 120_000 }
const CONTEXTS = {
  good: '[cernvm]\nenvironment=MADE_FOR=head\n',
  bad: '[cernvm]\nswap_size=huge\n',
}

const definitionOf = (head: string) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services:
  - { name: head, type: fixed, stateful: false, ${head} }
  - { name: worker, type: scalable, min: 1, max: 3, dependsOn: [head] }
clouds: [{ agent: here }]
`

test('the CLI and open pages show the same status as a cluster fails, recovers, fails its probe and loses its agent', {
  tags: ['chromium'],
  timeout: 600_000,
}, async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const { api, cli, muster, attempt } = await createPersonAtTerminal(stack, coordinator.url, 'ann')
  for (const [name, body] of Object.entries(CONTEXTS)) {
    await api.contexts.create({ name, description: '', note: '', format: 'plain', body })
  }
  const cloud = stack.use(await createCloudHere())
  await cloud.enroll(coordinator.url, (await muster('cloud', 'add', 'here')).trim())
  cloud.start()
  const cloudId = (await api.clouds.list()).items[0]?.id ?? ''
  await until('the catalog', () => api.clouds.catalog(cloudId).catch(() => undefined))
  const deploy = (head: string, ...flags: string[]) =>
    attempt('up', cli.file('lab.yaml', definitionOf(head)), '--yes', ...flags)

  // The worker depends on the head and never launches, so waiting for it would never end.
  const failed = await deploy('context: bad')
  expect(failed).toMatchObject({ code: 1, stderr: expect.stringMatching(/not ready \(failed\): head-0: .*bad@1/) })

  const browser = await launchChromium()
  stack.defer(() => browser.close())
  const { page } = await openPageOf({ login: 'ann', password: 'a long enough password' }, browser, coordinator.url)
  const path = `/clusters/${(await api.clusters.list()).items[0]?.id}`
  const header = page.getByRole('region', { name: 'Cluster status' })
  /** Waits for the open page to show a state, and checks that the CLI and the other pages give the same reason. */
  const expectEverywhere = async (state: string) => {
    await header.getByText(state, { exact: true }).first().waitFor(LONG)
    const { status } = JSON.parse(await muster('status', 'lab', '--json'))
    expect(status.state).toBe(state)
    expect(await muster('cluster', 'list')).toContain(status.reason)
    for (const address of ['/', '/clusters', '/machines', `${path}?tab=machines`, path]) {
      await page.goto(address)
      await page.getByText(status.reason).first().waitFor()
    }
  }
  await page.goto(path)
  await expectEverywhere('failed')
  await header.getByText('muster machine console lab/head-0').waitFor()
  await page.getByRole('button', { name: 'head-0: failed' }).waitFor()
  expect(await findViolationsInEachLayout(page, [1280, 360])).toEqual({})
  await page.setViewportSize({ width: 1280, height: 900 })

  const fixed = await deploy('context: good')
  expect(fixed.code, fixed.stderr).toBe(0)
  await expectEverywhere('ready')
  // The coordinator and the cloud agent are members too.
  await header.getByText('2 ready', { exact: true }).waitFor()

  // Nothing listens on port 1.
  await deploy('context: good, provides: [{ name: http, port: 1, probe: { type: tcp } }]', '--no-wait')
  await expectEverywhere('degraded')

  await cloud.agent().stop('SIGKILL')
  await fallSilent(coordinator, { clouds: [cloudId] })
  await expectEverywhere('unreachable')
  expect(await header.getByText(/\d ready/).count()).toBe(0)
})
