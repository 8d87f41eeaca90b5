import { sealText } from '@muster/contexts/context/seal.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type CloudHere, createCloudHere } from '../../clouds/cloud-agent.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { until } from '../../until.ts'
import { findViolations, findViolationsInEachLayout, unlabeledControls } from '../accessibility.ts'
import { launchChromium, type MonitoredPage, openPage } from '../chromium.ts'
import { navigate, saveClusterInPage, signUpInPage } from '../page-actions.ts'

/** Machines are processes that start sequentially, and the test host may be busy. */
const LONG_TIMEOUT = { timeout: 240_000 }
vi.setConfig({ testTimeout: 300_000 })

const PASSPHRASE = 'correct horse battery'
const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata:
  name: farm
services:
  - name: head
    type: fixed
    context: head
clouds:
  - agent: here
`

describe('a cloud and a cluster deployed on it, in a browser', { tags: ['chromium'] }, () => {
  let coordinator: Coordinator
  let cloud: CloudHere
  let browser: Browser
  let opened: MonitoredPage
  let page: Page
  let path = ''
  beforeAll(async () => {
    coordinator = await startCoordinator()
    cloud = await createCloudHere()
    browser = await launchChromium()
    opened = await openPage(browser, coordinator.url)
    page = opened.page
    await signUpInPage(page, 'ann', 'a long enough password')
  })
  afterAll(async () => {
    await browser?.close()
    await cloud?.[Symbol.asyncDispose]()
    await coordinator?.stop()
  })

  const machines = () => page.getByRole('table', { name: 'Machines' }).getByRole('row')

  test('a cloud is added, and the page notices when its agent enrolls and when it starts', async () => {
    await page.getByRole('link', { name: 'Clouds' }).click()
    await page.getByText('No clouds yet').waitFor()
    await page.getByRole('button', { name: 'Add a cloud' }).first().click()
    const dialog = page.getByRole('dialog')
    await dialog.getByLabel('Name').fill('Not a name')
    expect(await dialog.getByRole('button', { name: 'Add cloud' }).isDisabled()).toBe(true)
    await dialog.getByLabel('Name').fill('here')
    await dialog.getByRole('button', { name: 'Add cloud' }).click()
    const token = (await dialog.getByLabel('Token').textContent()) ?? ''
    expect(await dialog.getByLabel('Command').textContent()).toBe(
      `muster-cloud-agent enroll --coordinator ${coordinator.url}`,
    )
    expect(await findViolations(page)).toEqual([])

    const enrolled = await cloud.enroll(coordinator.url, token)
    expect(enrolled.code, enrolled.stderr).toBe(0)
    await dialog.getByText('The agent has enrolled').waitFor()
    cloud.start()
    await dialog.getByText('The agent for here is connected').waitFor(LONG_TIMEOUT)
    await dialog.getByRole('button', { name: 'Done' }).click()
    expect(await page.content()).not.toContain(token)
    await page.getByRole('row').filter({ hasText: 'here' }).getByText('Ready').waitFor()
  })

  test('a disabled cloud is shown as the reason why nothing can launch', async () => {
    const { request } = page.context()
    const body = await sealText('[cernvm]\nenvironment=MADE_FOR=head\n', new Secret(PASSPHRASE), { workFactor: 4 })
    const made = await request.post('/api/v2/contexts', {
      data: { name: 'head', description: '', note: '', format: 'age', body },
      headers: { 'idempotency-key': 'head', 'sec-fetch-site': 'same-origin' },
    })
    expect(made.status()).toBe(201)
    await page.getByRole('switch', { name: 'Launch machines in here' }).press('Space')
    await page.getByText('Turned off').waitFor()

    await saveClusterInPage(page, DEFINITION)
    await page.getByRole('tab', { name: 'Machines' }).click()
    path = new URL(page.url()).pathname
    await page.getByRole('button', { name: 'Plan deployment' }).click()
    await page.getByText('None in here: it is turned off.').waitFor()
    expect(await page.getByRole('button', { name: /^Launch|^Deploy/ }).count()).toBe(0)
    expect(await findViolations(page)).toEqual([])

    await page.getByRole('link', { name: 'Clouds' }).click()
    await page.getByRole('link', { name: 'here' }).click()
    await page.getByRole('switch', { name: 'Launch machines here' }).press('Space')
    await page.getByText('Ready').waitFor()
    await page.getByRole('table', { name: 'Flavors' }).waitFor()
  })

  test('a cluster is deployed after its plan is reviewed and its sealed context is opened', async () => {
    await navigate(page, `${path}?tab=machines`)
    await page.getByRole('button', { name: 'Plan deployment' }).click()
    const start = page.getByRole('button', { name: 'Launch 1 machine' })
    await page.getByText('head, version 1 is sealed').waitFor()
    expect(await start.isDisabled()).toBe(true)
    await page.getByLabel('Passphrase', { exact: true }).fill(PASSPHRASE)
    await page.getByRole('button', { name: 'Unseal', exact: true }).click()
    await start.click()
    await page.getByText('1 machine ready').waitFor(LONG_TIMEOUT)
    await machines().filter({ hasText: 'head-0' }).getByText('head@1 applied').waitFor()
    expect(await unlabeledControls(page)).toEqual([])
  })

  test("a machine's console stays open when the window is resized", async () => {
    await page.getByRole('button', { name: 'Console of head-0' }).click()
    const dialog = page.getByRole('dialog', { name: 'Console of head-0 in here' })
    await dialog.getByRole('button', { name: 'Refresh' }).waitFor(LONG_TIMEOUT)
    for (const width of [900, 600, 1280]) {
      await page.setViewportSize({ width, height: 900 })
      // The table's layout shows when the page has adapted to the new width.
      await page
        .locator(width < 992 ? 'table[data-cards]' : 'table:not([data-cards])')
        .first()
        .waitFor({ state: 'attached' })
      expect(await dialog.isVisible(), `${width}`).toBe(true)
    }
    await page.keyboard.press('Escape')
    await dialog.waitFor({ state: 'detached' })
  })

  test('the pages are accessible in both color schemes, wide and narrow', async () => {
    const views = [
      ['/clouds', 'here'],
      ['/clusters', '1 ready'],
      [`${path}?tab=services`, 'head'],
      [`${path}?tab=definition`, 'head'],
      [`${path}?tab=machines`, '1 machine ready'],
    ] as const
    for (const [address, text] of views) {
      await navigate(page, address)
      await page.getByText(text).first().waitFor()
      expect(await findViolationsInEachLayout(page, [320, 1280]), address).toEqual({})
    }
  })

  async function confirmLoss(typed: string, action: string): Promise<void> {
    const dialog = page.getByRole('dialog')
    const button = dialog.getByRole('button', { name: action, exact: true })
    await dialog.getByText(/head-0 in here is \w+: its disk is destroyed/).waitFor()
    await dialog.getByRole('textbox').fill(typed)
    expect(await button.isDisabled()).toBe(true)
    await dialog.getByLabel('Delete this data permanently').check()
    expect(await findViolations(page)).toEqual([])
    await button.click()
  }

  test('the head is replaced only once the loss of its data is confirmed', async () => {
    const [first] = cloud.roots()
    const replace = page.getByRole('button', { name: 'Replace head-0', exact: true })
    await replace.click()
    await confirmLoss('head-0', 'Replace')
    await until('the next head', () => cloud.roots().find((root) => root !== first))
    await page.reload()
    await replace.waitFor(LONG_TIMEOUT)
  })

  test('the cluster is deleted only once that loss is confirmed too, and then the cloud can be removed', async () => {
    await navigate(page, `${path}?tab=delete`)
    await page.getByRole('button', { name: 'Delete this cluster' }).click()
    const dialog = page.getByRole('dialog')
    await confirmLoss('farm', 'Delete 1 machine and the cluster')
    await page.getByText('No clusters yet').waitFor(LONG_TIMEOUT)
    expect([cloud.roots(), await cloud.processes()]).toEqual([[], []])

    await page.getByRole('link', { name: 'Clouds' }).click()
    await page.getByRole('link', { name: 'here' }).click()
    await page.getByRole('button', { name: 'Remove' }).click()
    await dialog.getByRole('textbox').fill('here')
    await dialog.getByRole('button', { name: 'Remove this cloud' }).click()
    await page.getByText('No clouds yet').waitFor()
    // A cluster that was never deployed returns 404, which the browser logs automatically.
    expect(opened.consoleErrors.filter((complaint) => !complaint.includes('status of 404'))).toEqual([])
  })
})
