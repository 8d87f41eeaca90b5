import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { testFolder } from '@muster/coordinator/test/child.ts'
import { startMailServer } from '@muster/coordinator/test/notifications/mail-server.ts'
import { startWebhookServer } from '@muster/coordinator/test/notifications/webhook-server.ts'
import { expect, test } from 'vitest'
import { startCoordinator } from '../../running/coordinator.ts'
import { findViolationsInEachLayout } from '../accessibility.ts'
import { launchChromium, openPage } from '../chromium.ts'
import { signUpInPage } from '../page-actions.ts'

test('a user confirms her address, gets a test, and sees why a webhook fails', { tags: ['chromium'] }, async () => {
  await using stack = new AsyncDisposableStack()
  const mail = stack.use(await startMailServer())
  const hook = await startWebhookServer((response) => response.writeHead(404).end())
  const configFile = join(await testFolder(), 'coordinator.ini')
  await writeFile(configFile, `${mail.settings}webhook-allowed-hosts = 127.0.0.1:${hook.port}\n`)
  const coordinator = await startCoordinator({ hasMesh: false, configFile })
  stack.defer(() => coordinator.stop())
  const browser = await launchChromium()
  stack.defer(() => browser.close())
  const { page } = await openPage(browser, coordinator.url)
  const press = (name: string) => page.getByRole('button', { name, exact: true }).last().click()
  await signUpInPage(page, 'alice', 'correct horse battery')
  await page.goto('/settings')

  await press('Add channel')
  await page.getByLabel('Email address').fill('alice@example.org')
  await press('Send code')
  await page.getByRole('dialog').waitFor({ state: 'hidden' })
  await page.getByLabel('Confirmation code').fill(mail.code())
  await press('Confirm address')
  await press('Send a test')
  await page.getByText('test sent').waitFor()
  expect(mail.mails[1]).toMatchObject({ to: ['alice@example.org'], subject: '[Muster] Test notification' })

  await press('Add channel')
  await page.getByLabel('Send to').selectOption('Webhook')
  await page.getByLabel('Webhook URL').fill(coordinator.url)
  await press('Add webhook')
  await page.getByText('Webhooks cannot reach internal addresses').waitFor()
  await page.getByLabel('Webhook URL').fill(hook.url)
  await press('Add webhook')
  expect(await page.getByLabel('Signing secret').textContent()).toMatch(/^whsec_/)
  await press('Done')
  await press('Send a test')
  await page.getByText('The webhook responded with HTTP 404').waitFor()
  expect(Object.values(await findViolationsInEachLayout(page, [390])).flat()).toEqual([])
  await page.setViewportSize({ width: 390, height: 900 })

  await press('Remove alice@example.org')
  await page.getByText('alice@example.org').waitFor({ state: 'detached' })

  await page.route('**/api/**', (route) => (route.request().method() === 'GET' ? route.abort() : route.continue()))
  await press('Send a test')
  await page.getByText('Could not refresh').waitFor()
  expect(await page.getByRole('list', { name: 'Channels' }).getAttribute('data-stale')).toBe('true')
})
