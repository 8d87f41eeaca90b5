import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { launchChromium, openPage } from '../chromium.ts'
import { signUpInPage } from '../page-actions.ts'

describe('without the coordinator', { tags: ['chromium'] }, () => {
  let coordinator: Coordinator
  let browser: Browser
  beforeAll(async () => {
    coordinator = await startCoordinator()
    browser = await launchChromium()
  })
  afterAll(async () => {
    await browser?.close()
    await coordinator?.stop()
  })

  test('a page that failed to load shows a waiting state in the app and appears once it is available', async () => {
    const { page, context } = await openPage(browser, coordinator.url)
    await context.route('**/assets/settings-page*', (route) => route.abort())
    await signUpInPage(page, 'bob', 'unrelated words here')
    await context.setOffline(true)
    await page.getByRole('link', { name: 'Settings' }).click()
    await page.getByText('This page is still loading.').waitFor()
    expect(await page.getByRole('navigation', { name: 'Main' }).isVisible()).toBe(true)
    await context.unroute('**/assets/settings-page*')
    await context.setOffline(false)
    await page.getByRole('heading', { level: 1, name: 'Settings' }).waitFor()
    await context.close()
  })
})
