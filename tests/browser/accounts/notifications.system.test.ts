import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startMailServer } from '@muster/coordinator/test/notifications/mail-server.ts'
import { expect, test } from 'vitest'
import { signUp } from '../../running/account.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { until } from '../../until.ts'
import { launchChromium, openPageOf } from '../chromium.ts'

test('an email address is confirmed with its code, and then gets mail', { tags: ['chromium'] }, async () => {
  await using stack = new AsyncDisposableStack()
  const mail = stack.use(await startMailServer())
  const configFile = join(stack.use(mkdtempDisposableSync(join(tmpdir(), 'muster-mail-'))).path, 'coordinator.ini')
  writeFileSync(configFile, mail.settings)
  const coordinator = await startCoordinator({ configFile })
  stack.defer(() => coordinator.stop())
  const { page } = await openPageOf(await signUp(coordinator.url), stack.use(await launchChromium()), coordinator.url)
  const press = (name: string) => page.getByRole('button', { name, exact: true }).last().click()

  await page.goto('/settings')
  await press('Add channel')
  await page.getByLabel('Email address').fill('alice@example.org')
  await press('Send code')
  await page.getByRole('dialog').waitFor({ state: 'hidden' })
  await page.getByLabel('Confirmation code').fill(mail.code())
  await press('Confirm address')
  await page.getByRole('button', { name: 'Send a test' }).click()
  expect(await until('the second mail', () => mail.mails[1])).toMatchObject({ to: ['alice@example.org'] })
})
