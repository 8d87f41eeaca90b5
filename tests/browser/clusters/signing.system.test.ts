import { verifyDeployment } from '@muster/clusters/revisions/verify-revision.ts'
import { openTrustedDefinition } from '@muster/protocol/orders/signed-definition.ts'
import type { Browser, Page, Route } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type PlayedAgent, startFakeAgent } from '../../cli/harness/fake-cloud-agent.ts'
import { createPersonAtTerminal, type PersonAtTerminal } from '../../clouds/person-at-terminal.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { until } from '../../until.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPageOf } from '../chromium.ts'

const CONTEXT = '#!/bin/sh\necho {{cluster.secret.queue}} > /etc/queue.key\n'

const definitionOf = (max: number, head = '  - { name: head, type: fixed }\n') => `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
${head}  - { name: worker, type: scalable, min: 1, max: ${max}, context: worker }
clouds: [{ agent: north }]
`

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })

describe('a cluster that was deployed from a CLI, in a browser', { tags: ['chromium'] }, () => {
  const stack = new AsyncDisposableStack()
  let coordinator: Coordinator
  let browser: Browser
  let alice: PersonAtTerminal
  let agent: PlayedAgent
  let page: Page
  let id = ''
  const open = async (login: string) => {
    const { page } = await openPageOf({ login, password: 'a long enough password' }, browser, coordinator.url)
    return page
  }
  const save = (text: string) => alice.muster('cluster', 'save', alice.cli.file('farm.yaml', text))
  const plan = async (where: Page) => {
    await where.goto(`/clusters/${id}?tab=machines`)
    await button(where, 'Plan a change').click()
  }
  beforeAll(async () => {
    coordinator = await startCoordinator()
    stack.defer(() => coordinator.stop())
    alice = await createPersonAtTerminal(stack, coordinator.url, 'alice')
    await alice.api.contexts.create({ name: 'worker', description: '', note: '', format: 'plain', body: CONTEXT })
    agent = await startFakeAgent(coordinator.url, (await alice.muster('cloud', 'add', 'north')).trim())
    agent.hasData = true
    stack.defer(() => agent[Symbol.asyncDispose]())
    await alice.muster('up', alice.cli.file('farm.yaml', definitionOf(5)), '--yes')
    id = (await alice.api.clusters.list()).items[0]?.id ?? ''
    browser = await launchChromium()
    stack.defer(() => browser.close())
    page = await open('alice')
  })
  afterAll(() => stack.disposeAsync())

  test('a recovery key links the browser, which then creates a key', async () => {
    const key = (await alice.muster('device', 'export', '--new-key', 'paper')).trim()
    await page.goto('/settings')
    await page.getByLabel('Recovery key', { exact: true }).fill(key)
    await button(page, 'Use key').click()
    await button(page, 'Create a recovery or CI key').click()
    await button(page, 'Create key').click()
    const dialog = page.getByRole('dialog')
    expect(await dialog.getByLabel('Client key', { exact: true }).textContent()).toMatch(/^mck_/)
    await page.keyboard.press('Escape')
    await dialog.waitFor({ state: 'detached' })
  })

  test('a co-administrator is added, sees the status, learns of a concurrent change, and is removed', async () => {
    await createPersonAtTerminal(stack, coordinator.url, 'bob')
    const there = await open('bob')
    await there.goto('/settings')
    const fingerprint = (await there.getByText('Fingerprint of these keys').locator('code').textContent()) ?? ''
    await page.goto(`/clusters/${id}?tab=sharing`)
    await page.getByLabel('Co-administrator to add').fill('bob')
    await button(page, 'Look up keys').click()
    await page.getByText(fingerprint, { exact: true }).waitFor()
    expect(await findViolations(page)).toEqual([])
    await button(page, 'Add bob').click()
    await button(page, 'Remove bob').waitFor()

    await there.goto(`/clusters/${id}?tab=machines`)
    await there.getByRole('region', { name: 'Cluster status' }).getByText('2 ready', { exact: true }).waitFor()
    expect(await there.getByRole('link', { name: 'north' }).count()).toBe(0)
    await there.getByLabel('Machines of worker').fill('2')
    await button(there, 'Scale…').click()
    await button(there, 'Launch 1 machine').click({ trial: true })
    // Alice changes the cluster between Bob's plan and his signature.
    let isOvertaken = false
    const overtake = async (route: Route) => {
      if (route.request().method() === 'PUT' && !isOvertaken) {
        isOvertaken = true
        await alice.muster('cluster', 'scale', 'farm', 'worker=4')
      }
      await route.continue()
    }
    await there.route('**/signed', overtake)
    await button(there, 'Launch 1 machine').click()
    const conflict = there.getByRole('alert').filter({ hasText: 'changed farm after you planned this' })
    await conflict.getByText('worker in north: 1 → 4').waitFor()
    expect(await findViolations(there)).toEqual([])
    expect(await button(there, 'Launch 1 machine').isDisabled()).toBe(true)
    await button(there, 'Plan again').click()
    await button(there, 'Delete 2 machines').click()
    await there.getByText('2 of 2 ready').waitFor()

    await button(page, 'Remove bob').click()
    await page.getByText('bob is no longer a co-administrator').waitFor()
    await there.getByText('This cluster is no longer available').waitFor()
  })

  test("a plan shows the signed text of a context, and warns if the coordinator's copy differs", async () => {
    const alter = async (route: Route) => {
      const response = await route.fetch()
      await route.fulfill({
        response,
        json: { ...((await response.json()) as object), body: '#!/bin/sh\necho altered\n' },
      })
    }
    await page.route('**/contexts/*/versions/1', alter)
    await page.goto(`/clusters/${id}?tab=machines`)
    await page.getByLabel('Machines of worker').fill('3')
    await button(page, 'Scale…').click()
    const code = page.getByRole('region', { name: 'Code and access' })
    await code.getByText('The coordinator has a different text for this version').waitFor()
    expect(await code.textContent()).toContain('/etc/queue.key')
    expect(await code.textContent()).not.toContain('altered')
    await page.unroute('**/contexts/*/versions/1', alter)
  })

  test('a plan shows what changes and what runs, and needs consent for a new agent and for lost data', async () => {
    await agent[Symbol.asyncDispose]()
    const seed = agent.bundles.at(-1)?.seed
    const token = await alice.muster('cloud', 'token', 'north', '--yes', '--password-stdin')
    agent = await startFakeAgent(coordinator.url, token.trim())
    agent.hasData = true
    await plan(page)
    await page.getByLabel('Trust the new agent of north').check()
    await page.getByLabel('Trust the new agent of north').uncheck()
    await page.getByLabel('Rotate the cluster secrets').check()
    await page.getByRole('region', { name: 'Code and access' }).getByText('/etc/queue.key').waitFor()
    const apply = page.getByRole('button', { name: /^(Apply|Delete|Launch) / })
    expect(await apply.isDisabled()).toBe(true)
    await page.getByLabel('Trust the new agent of north').check()
    await apply.click()
    expect((await until('the new agent to get the contexts', () => agent.bundles[0])).seed).not.toBe(seed)
    await page.getByText('1 of 1 ready').waitFor()

    await save(definitionOf(7, ''))
    await plan(page)
    await page.getByRole('region', { name: 'Definition changes' }).getByText('1 to 5 → 1 to 7').waitFor()
    await page.getByRole('region', { name: 'Code and access' }).waitFor()
    await page.getByText(/head-0 in north is \w+: its disk is destroyed/).waitFor()
    expect(await apply.isDisabled()).toBe(true)
    await page.getByLabel('Delete this data permanently').check()
    expect(await findViolations(page)).toEqual([])
    await apply.click()
    await button(page, 'Plan a change').waitFor()
    const { definition = '', deployment = '' } = await alice.api.clusters.signed(id)
    const { state } = verifyDeployment(openTrustedDefinition(definition), deployment)
    expect(state.deleteData).toMatchObject([{ service: 'head', slot: 0 }])
  })

  test("removing a key replaces the cluster's secrets, and signs her CLI out", async () => {
    const seed = agent.bundles.at(-1)?.seed
    await page.goto('/settings')
    await button(page, 'Remove paper').click()
    await page.getByText('These devices stay').waitFor()
    expect(await findViolations(page)).toEqual([])
    await button(page, 'Remove').click()
    await page.getByText('The device is removed.').waitFor()
    await button(page, 'Remove paper').waitFor({ state: 'detached' })
    await until('new secrets', () => agent.bundles.at(-1)?.seed !== seed || undefined)
    expect((await alice.attempt('device', 'list')).code).not.toBe(0)
  })
})
