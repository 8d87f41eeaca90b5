import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { fallSilent } from '../../running/fall-silent.ts'
import { findViolations, findViolationsInEachLayout } from '../accessibility.ts'
import { expectInView, navigate } from '../page-actions.ts'
import { saveScreenshot } from '../screenshots.ts'
import { startLargeCluster } from './large-cluster.ts'

describe('a cluster of 500 machines', { tags: ['chromium'] }, () => {
  const stack = new AsyncDisposableStack()
  let lab: Awaited<ReturnType<typeof startLargeCluster>>
  let page: Page
  const region = (name: string) => page.getByRole('region', { name, exact: true })
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click()
  beforeAll(async () => {
    lab = await startLargeCluster(stack)
    page = (await lab.open()).page
    await page.goto('/settings')
    await page
      .getByLabel('Recovery key', { exact: true })
      .fill(await lab.muster('device', 'export', '--new-key', 'paper'))
    await press('Use key')
    await page.getByRole('list', { name: 'Authorized clients' }).waitFor()
  })
  afterAll(() => stack.disposeAsync())

  test('the Overview shows the login, jobs, costs, machines and paths', async () => {
    await navigate(page, `/clusters/${lab.id}`)
    expect(await region('Connect').textContent()).toContain('@192.0.2.1')
    expect(await region('Jobs').textContent()).toMatch(/400 running.*1,250 pending/)
    await expectInView(page.getByText('its partition is closed. See job 43.'))
    expect(await region('Queue').textContent()).toMatch(/annrunning for 3 hworker-north-7.*emmy.*waits for a worker/)
    expect(await region('Usage by person').textContent()).toContain('ann1,200 core-hours')
    expect(await region('Cost now').textContent()).toMatch(/5.00 EUR\/h.*At most 8.00 EUR\/h/)
    expect(await region('This month').textContent()).toContain('84.00 EUR of 100.00 EUR a month')
    expect(await region('Cloud south').textContent()).toMatch(/200 busy4\d idle.*5 starting1 failed/)
    await page.getByText('north ↔ south direct, public address, 18 ms').waitFor()
    await saveScreenshot(page, 'overview', 820)
    expect(await findViolationsInEachLayout(page, [390, 1280])).toEqual({})
  })

  test('the Overview downloads only the events that it shows', async () => {
    const logAfter = async (action: () => Promise<unknown>, query: RegExp) => {
      const [response] = await Promise.all([page.waitForResponse(query), action()])
      return (await response.json()).items
    }
    expect(await logAfter(() => page.reload(), /\/log\?.*last=6/)).not.toEqual([])
    expect(await logAfter(() => page.getByLabel('Problems only').press(' '), /problemsOnly=true/)).toEqual([])
  })

  test('a machine opens by keyboard, and can be restarted from there', async () => {
    await page.getByTitle('worker-south-199: busy').press('ArrowRight')
    await page.keyboard.press('Enter')
    await page.getByRole('dialog', { name: 'worker-south-200' }).getByText('the cloud reports an error').waitFor()
    await press('Restart worker-south-200')
    await press('Restart')
    await page.getByText('Its cloud reboots it').waitFor({ state: 'detached' })
    expect((await lab.api.clusters.deployment(lab.id)).restarts).toMatchObject([{ cloud: 'south', slot: 200 }])
  })

  test('the filters of the machines survive a reload', async () => {
    await navigate(page, `/clusters/${lab.id}?tab=machines`)
    await page.getByLabel('Search machines').pressSequentially('north-7')
    await page.getByLabel('Filter by cloud').selectOption('north')
    await page.waitForURL(/cloud=north/)
    await page.reload()
    expect(await page.getByLabel('Search machines').inputValue()).toBe('north-7')
    expect(await page.getByLabel('Filter by cloud').inputValue()).toBe('north')
  })

  test('a bulk action applies only to the selected machines that pass the filter', async () => {
    await navigate(page, `/clusters/${lab.id}?tab=machines`)
    await page.getByLabel('Select 500 machines').click()
    await page.getByLabel('Filter by status').selectOption('failed')
    expect(await findViolations(page)).toEqual([])
    await press('Drain selected')
    await press('Drain')
    await page.getByRole('button', { name: 'Resume worker-north-200' }).waitFor()
    expect((await lab.api.clusters.deployment(lab.id)).drained).toMatchObject([{ slot: 200 }, { slot: 200 }])
  })

  test('the dashboard warns about the budget, and turns red when the head fails', async () => {
    await navigate(page, '/')
    await page.locator('[data-severity=warning]').getByText('84.00 EUR of 100.00 EUR').waitFor()
    await region('Recent events')
      .getByRole('listitem')
      .getByText(/^lab, /)
      .first()
      .waitFor()
    for (const agent of lab.agents) {
      const { editReport } = agent
      agent.editReport = (report) => {
        for (const one of report.machines)
          if (one.service === 'head') one.condition = { type: 'error', since: one.since }
        return editReport?.(report) ?? report
      }
    }
    // The fake agents report only after a change.
    await lab.muster('cluster', 'pause', 'lab')
    await page.locator('[data-severity=critical]').getByText('head-0').waitFor()
    await region('Jobs').getByText('Last updated').waitFor()
    expect(await findViolations(page)).toEqual([])
  })

  test('the queue says what keeps more workers from launching', async () => {
    for (const agent of lab.agents) {
      const { editReport } = agent
      agent.editReport = (report) => {
        for (const one of report.machines)
          if (one.slot === 210) Object.assign(one, { phase: 'pending', reason: 'no quota' })
        return editReport?.(report) ?? report
      }
    }
    await lab.muster('cluster', 'resume', 'lab')
    await navigate(page, `/clusters/${lab.id}`)
    await region('Queue').getByText('worker is limited by: south: no quota').waitFor()
  })

  test('a silent agent and a lost event stream gray out what they affect', async () => {
    for (const agent of lab.agents) await agent[Symbol.asyncDispose]()
    const { items } = await lab.api.clouds.list()
    await fallSilent(lab.coordinator, { clouds: items.map(({ id }) => id) })
    await page.goto(`/clusters/${lab.id}`)
    await region('Cloud south')
      .getByText(/Agent offline, last seen \d+ minutes ago/)
      .waitFor()
    expect(await page.locator('[data-stale] button[data-activity=unknown]').count()).toBe(500)
    await region('Cost now').getByText('Last updated').waitFor()
    await page.route('**/api/v2/events*', (route) => route.abort())
    await page.reload()
    await page.locator('[data-stale]').getByRole('region', { name: 'Cluster status' }).waitFor()
  })
})
