import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { FAKE_CATALOG, type PlayedAgent, startFakeAgent } from '../../cli/harness/fake-cloud-agent.ts'
import { sshKeyOf } from '../../cli/harness/ssh-keys.ts'
import { createPersonAtTerminal, type PersonAtTerminal } from '../../clouds/person-at-terminal.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { findViolationsInEachLayout } from '../accessibility.ts'
import { launchChromium, openPageOf } from '../chromium.ts'
import { copyDefinition, pasteDefinition, showEditorView } from '../page-actions.ts'
import { saveScreenshot } from '../screenshots.ts'

const WIDTHS = [390, 1280]
const LONG = { timeout: 120_000 }

describe('the cluster form', { ...LONG, tags: ['chromium'] }, () => {
  const stack = new AsyncDisposableStack()
  let url: string
  let alice: PersonAtTerminal
  let agent: PlayedAgent
  let page: Page
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const field = (group: string, label: string) =>
    page.getByRole('group', { name: group, exact: true }).getByLabel(label)
  const shows = (region: string, text: string | RegExp) =>
    page.getByRole('region', { name: region, exact: true }).getByText(text).waitFor()
  const saved = async (name: string) => (await alice.api.clusters.list({ name })).items[0]
  const useEntry = async (reference: string) => {
    await page.goto(`/market/${reference}`)
    await page.getByRole('link', { name: 'Use this cluster' }).click()
  }
  beforeAll(async () => {
    const coordinator = await startCoordinator()
    stack.defer(() => coordinator.stop())
    url = coordinator.url
    alice = await createPersonAtTerminal(stack, url, 'alice')
    const catalog = { ...FAKE_CATALOG, volumes: { isSupported: true, price: { amount: 0.05, currency: 'EUR' } } }
    agent = stack.use(await startFakeAgent(url, (await alice.muster('cloud', 'add', 'north')).trim(), catalog))
    const browser = await launchChromium()
    stack.defer(() => browser.close())
    page = (await openPageOf({ login: 'alice', password: 'a long enough password' }, browser, url)).page
    await page.goto('/settings')
    await page
      .getByLabel('Recovery key', { exact: true })
      .fill((await alice.muster('device', 'export', '--new-key', 'paper')).trim())
    await button('Use key').click()
    await button('Remove paper').waitFor()
  })
  afterAll(() => stack.disposeAsync())

  test('prices a market entry as it is edited, and offers no plan that cannot work', async () => {
    await useEntry('muster/slurm')
    // The smallest flavor has too little memory to be the default for a head.
    await shows('Estimate', '2.10 EUR per hour')
    await field('head', 'Memory (GiB)').fill('1')
    await shows('Estimate', '2.01 EUR per hour')
    await shows('Estimate', 'Nobody can log in')
    await field('worker', 'Memory (GiB)').fill('64')
    await shows('Estimate', 'no flavor has 4 CPUs and 64 GiB of memory; the largest is large with 8 CPUs, 16 GiB')
    expect(await page.locator('.action-bar').textContent()).toContain('worker')
    expect(await button('Review plan').isDisabled()).toBe(true)
    await field('worker', 'Memory (GiB)').clear()
    await field('worker', 'Memory (GiB)').pressSequentially('7.5')
    await field('worker', 'Maximum machines').fill('4')
    await shows('Estimate', '0.41 EUR per hour')
    await page.getByLabel('Home size (GiB)').fill('200')
    await shows('Estimate', '10.00 EUR a month')
  })

  test('does not store a private key', async () => {
    await field('User 1', 'Public ssh keys').fill('-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2')
    await shows('Users', 'This is a private key')
    expect(await findViolationsInEachLayout(page)).toEqual({})
    expect(await button('Review plan').isDisabled()).toBe(true)
    const stored = await page.evaluate('JSON.stringify(sessionStorage)')
    expect(stored).toContain('invalid key')
    expect(stored).not.toContain('hunter2')
  })

  test('launches what was entered', async () => {
    await page.getByLabel('Cluster name').fill('lab')
    await field('User 1', 'Public ssh keys').fill(sshKeyOf('alice'))
    await button('Add a user').click()
    await field('User 2', 'User name').fill('emmy')
    await field('User 2', 'Public ssh keys').fill(sshKeyOf('emmy'))
    await page.getByLabel('Spending limit').pressSequentially('100.05')
    await shows('Estimate', '100.05 EUR a month, which lasts 244 h at full size')
    await saveScreenshot(page, 'cluster-form', 900)
    expect(await findViolationsInEachLayout(page, WIDTHS)).toEqual({})
    await button('Review plan').click()
    await shows('Summary', '0.42 EUR per hour')
    await button('Launch 1 machine').click({ trial: true })
    expect(await findViolationsInEachLayout(page, WIDTHS)).toEqual({})
    expect(await saved('lab')).toBeUndefined()
    await button('Launch 1 machine').click()
    await page.getByRole('heading', { level: 1, name: 'lab' }).waitFor()
    await shows('Connect', 'muster run --cluster lab')
    const { definition } = (await saved('lab')) ?? {}
    expect(definition).toMatchObject({
      services: [
        { flavor: { memoryMiB: 1024 }, volumes: [{ sizeGiB: 200 }] },
        { max: 4, flavor: { cpus: 4, memoryMiB: 7680 } },
      ],
      clouds: [{ name: 'north' }],
      users: [
        { name: 'alice', admin: true, keys: [sshKeyOf('alice')] },
        { name: 'emmy', keys: [sshKeyOf('emmy')] },
      ],
      budget: { amount: 100.05, currency: 'EUR', per: 'month' },
    })
  })

  test('shows a change as the CLI does, and both can change the cluster without new secrets', async () => {
    // The fake agent has not created the volume, so the old price lacks it.
    const ceiling = '0.41 EUR per hour (299.30 EUR a month) → 0.22 EUR per hour (163.30 EUR a month)'
    const edit = async () => {
      await page.goto(`/clusters/${(await saved('lab'))?.id}?tab=definition`)
      await button('Edit definition').click()
    }
    await edit()
    await field('worker', 'Maximum machines').fill('2')
    await button('Review plan').click()
    await shows('Definition changes', 'Machines: 0 to 4 → 0 to 2')
    await shows('Summary', ceiling)
    await button('Back').click()
    await showEditorView(page, 'YAML')
    const text = await copyDefinition(page)
    await button('Cancel').click()
    const { code, stderr } = await alice.attempt('up', alice.cli.file('lab.yaml', text), '--yes', '--no-ssh')
    expect(code, stderr).toBe(0)
    expect(stderr).toMatch(/^Definition changes:\n~ service worker\n {4}Machines: 0 to 4 → 0 to 2\n/)
    expect(stderr).toContain(`Cost at most: ${ceiling}`)

    // Another context makes the browser decrypt the bundle that the CLI has sealed.
    await edit()
    await showEditorView(page, 'YAML')
    await pasteDefinition(
      page,
      text.replace('\nclouds:', '\n  - { name: cache, type: fixed, context: muster/squid-cache }$&'),
    )
    await button('Review plan').click()
    await button('Launch 1 machine').click()
    await button('Edit definition').waitFor()
    await expect.poll(() => agent.bundles.at(-1)?.contexts, LONG).toHaveLength(3)
    expect(new Set(agent.bundles.map(({ seed }) => seed)).size).toBe(1)
  })

  test('gives a limit that is typed before the estimate the currency of the prices', async () => {
    // The estimate starts by looking up the cluster's name.
    const gate = Promise.withResolvers<void>()
    await page.route('**/api/v2/clusters?*', (route) => gate.promise.then(() => route.continue()))
    await page.goto('/clusters/new')
    await page.getByLabel('Spending limit').fill('500')
    await shows('Estimate', 'Calculating…')
    gate.resolve()
    await shows('Estimate', '500.00 EUR a month')
    await page.unrouteAll({ behavior: 'wait' })
    await page.getByRole('link', { name: 'Clusters', exact: true }).click()
    await button('Leave').click()
  })
})
