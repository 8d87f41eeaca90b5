import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type Person, signUp } from '../../running/account.ts'
import { startMachine } from '../../running/agent.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { readAccount } from '../../trees/accounts.ts'
import { copyTree } from '../../trees/debian-tree.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPageOf } from '../chromium.ts'
import { chooseContext, pairInPage } from '../page-actions.ts'

vi.setConfig({ testTimeout: 300_000 })

const contextFor = (user: string) => `[amiconfig]\nplugins=cernvm\n\n[cernvm]\nusers=${user}:users:\n`

describe('"Update all", with three real agents', { tags: ['chromium', 'trees'] }, () => {
  const stack = new AsyncDisposableStack()
  /** Root directories by machine ID. */
  const roots = new Map<string, string>()
  let person: Person
  let page: Page
  let contextId = ''
  beforeAll(async () => {
    const coordinator = await startCoordinator({ hasMesh: false })
    stack.defer(() => coordinator.stop())
    person = await signUp(coordinator.url)
    const first = { name: 'lab', description: '', note: '', format: 'plain', body: contextFor('first') } as const
    contextId = (await person.api.contexts.create(first)).value.id
    const browser = await launchChromium()
    stack.defer(() => browser.close())
    page = (await openPageOf(person, browser, coordinator.url)).page
    while (roots.size < 3) {
      const { root } = stack.use(await copyTree())
      const machine = startMachine(coordinator.url, root)
      stack.defer(() => machine.stop())
      await page.goto('/pair')
      await pairInPage(page, await machine.pin())
      await chooseContext(page, 'lab')
      await page.getByRole('button', { name: 'Preview changes' }).click()
      await page.getByRole('button', { name: 'Apply', exact: true }).click()
      const path = await page.getByRole('link', { name: 'View machine' }).getAttribute('href')
      roots.set(path?.split('/').at(-1) ?? '', root)
    }
  })
  afterAll(() => stack.disposeAsync())

  /**
   * Saves a version and updates all machines.
   *
   * @returns the dialog's status for each machine, and the recipient of each order
   */
  async function updateAll(body: string) {
    const { contexts } = person.api
    await contexts.saveVersion(contextId, { note: '', format: 'plain', body }, (await contexts.get(contextId)).etag)
    await page.goto(`/contexts/${contextId}`)
    await page.getByText('3 machines have an older version').waitFor()
    const ordered: string[] = []
    await page.route('**/api/v2/orders', (route) => {
      ordered.push(...route.request().postDataJSON().machines)
      return route.continue()
    })
    await page.getByRole('button', { name: 'Update all' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByRole('button', { name: 'Update', exact: true }).click()
    await dialog.getByRole('button', { name: 'Done' }).waitFor({ timeout: 120_000 })
    await page.unrouteAll()
    const lines = await dialog.getByRole('listitem').allInnerTexts()
    return { ends: lines.map((line) => line.split('\n').at(-1)), ordered }
  }

  const machinesWith = (user: string) => [...roots].flatMap(([id, root]) => (readAccount(root, user) ? [id] : []))
  const LEFT = ['Skipped', 'Skipped']

  test('leaves the others alone when a script fails on the first machine', async () => {
    const { ends, ordered } = await updateAll(`#!/bin/sh\nexit 3\n${contextFor('second')}`)
    expect(ends).toEqual(['Partly applied', ...LEFT])
    expect(machinesWith('second')).toEqual([...new Set(ordered)])
    expect(machinesWith('second')).toHaveLength(1)
    expect(await findViolations(page, 'colors')).toEqual([])
  })

  test('shows why the first machine rejects a version and contacts no others', async () => {
    const { ends, ordered } = await updateAll(`[parameters]\nuser = text\n${contextFor('{{parameter.user}}')}`)
    expect(ends).toEqual(['The context is missing required parameters', ...LEFT])
    expect(ordered).toHaveLength(1)
  })

  test('updates one machine first, and the others after it succeeds', async () => {
    const { ends, ordered } = await updateAll(contextFor('fourth'))
    expect(ends).toEqual(['Applied', 'Applied', 'Applied'])
    // Each machine gets two orders: plan and apply.
    expect(ordered.map((id) => id === ordered[0])).toEqual([true, true, false, false, false, false])
    expect(machinesWith('fourth')).toHaveLength(3)
    await page.getByRole('button', { name: 'Done' }).click()
    await page.getByText(/ha(s|ve) (an older )?version/).waitFor({ state: 'detached' })
  })
})
