import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Person, signUp } from '../../running/account.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPageOf } from '../chromium.ts'
import { tryToClose } from '../page-actions.ts'

describe('one tab, from its first page until it is closed', { tags: ['chromium'] }, () => {
  const stack = new AsyncDisposableStack()
  let person: Person
  let page: Page
  let consoleErrors: readonly string[]
  const scripts: string[] = []

  beforeAll(async () => {
    const coordinator = stack.adopt(await startCoordinator({ hasMesh: false }), (one) => one.stop())
    const browser = stack.adopt(await launchChromium(), (one) => one.close())
    person = await signUp(coordinator.url, 'ann')
    ;({ page, consoleErrors } = await openPageOf(person, browser, coordinator.url))
    page.on('request', (request) => void (request.resourceType() === 'script' && scripts.push(request.url())))
  })
  afterAll(() => stack.disposeAsync())

  const follow = (name: string) => page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name }).click()

  test('a list keeps its order and its filter across a reload', async () => {
    for (const name of ['room-10', 'desktop', 'room-9', 'room-11'])
      await person.api.contexts.create({ name, description: '', note: '', format: 'plain', body: '' })
    const readNames = () => page.getByRole('table', { name: 'Contexts' }).getByRole('link').allTextContents()
    const header = page.getByRole('button', { name: 'Name', exact: true })

    await page.goto('/contexts')
    await header.click()
    await expect.poll(readNames).toEqual(['desktop', 'room-9', 'room-10', 'room-11'])
    await header.click()
    await page.getByLabel('Search contexts').pressSequentially('room-1')
    await page.waitForURL(/\?sort=-Name&search=room-1$/)
    await page.reload()
    await expect.poll(readNames).toEqual(['room-11', 'room-10'])
    expect(await page.getByLabel('Search contexts').inputValue()).toBe('room-1')
    expect(await page.getByRole('columnheader', { name: 'Name' }).getAttribute('aria-sort')).toBe('descending')
    expect(await findViolations(page)).toEqual([])

    await page.setViewportSize({ width: 390, height: 800 })
    await page.getByRole('group', { name: 'Order of Contexts' }).getByRole('button', { name: 'Updated' }).click()
    await expect.poll(readNames).toEqual(['room-10', 'room-11'])
    expect(await findViolations(page)).toEqual([])
    expect(consoleErrors).toEqual([])
    await page.setViewportSize({ width: 1280, height: 900 })
  })

  test('no other page has been downloaded meanwhile', () => {
    expect(scripts.filter((url) => url.includes('/contexts-page'))).not.toEqual([])
    expect(scripts.filter((url) => /\/(settings|cluster|administration)-page/.test(url))).toEqual([])
  })

  test('a page that cannot be fetched waits inside the app, and appears once the coordinator is back', async () => {
    await page.context().setOffline(true)
    await follow('Settings')
    await page.getByText('This page is still loading.').waitFor()
    expect(await page.getByRole('navigation', { name: 'Main' }).isVisible()).toBe(true)

    await page.context().setOffline(false)
    await page.getByRole('heading', { level: 1, name: 'Settings' }).waitFor()
  })

  test('a tab warns before it closes, until the coordinator has the change', async () => {
    const network = Promise.withResolvers<void>()
    await page.route('**/api/v2/groups', async (route) => {
      if (route.request().method() === 'POST') await network.promise
      await route.continue()
    })
    await follow('Groups')
    await page.getByRole('button', { name: 'New group' }).click()
    await page.getByLabel('Name', { exact: true }).fill('pool')
    await page.keyboard.press('Enter')
    await page.locator('button[data-loading]').waitFor()
    expect(await tryToClose(page)).toBe('warned')

    network.resolve()
    await page.getByRole('heading', { name: 'ann/pool' }).waitFor()
    expect(await tryToClose(page)).toBe('closed')
  })
})
