import { expect, onTestFinished, test } from 'vitest'
import { startCoordinator } from '../running/coordinator.ts'
import { findViolations } from './accessibility.ts'
import { launchChromium, openPage } from './chromium.ts'

test('the help can be searched, within the Content Security Policy', { tags: ['chromium', 'slow'] }, async () => {
  const coordinator = await startCoordinator({ hasMesh: false })
  onTestFinished(() => coordinator.stop())
  await using browser = await launchChromium()
  const { page, consoleErrors } = await openPage(browser, coordinator.url)
  const search = (query: string) => page.getByRole('searchbox', { name: 'Search the help' }).fill(query)
  const best = page.getByRole('list', { name: 'Search results' }).getByRole('link').first()

  await page.goto('/help/')
  await search('<b>xyzzy(')
  await page.getByText('No results').waitFor()
  await search('Awake cluster')
  await best.waitFor()
  expect(await findViolations(page)).toEqual([])
  await best.click()
  await page.waitForURL('**/sleep.html#what-keeps-it-awake')

  // This result is on the page that is already open.
  await search('ControlPersist wake')
  await best.click()
  await page.waitForURL('**/sleep.html#if-it-does-not-wake')
  await page.getByRole('heading', { name: 'If it does not wake' }).waitFor()
  expect(consoleErrors).toEqual([])
})
