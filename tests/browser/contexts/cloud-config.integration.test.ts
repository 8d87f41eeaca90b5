import { expect, test } from 'vitest'
import { startCoordinator } from '../../running/coordinator.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPage } from '../chromium.ts'
import { pasteContext, signUpInPage } from '../page-actions.ts'

const CONTEXT = `#cloud-config
# Web server
#
# Serves one page.
packages: [nginx]
users:
  - name: {{parameter.user}}
    sudo: ALL=(ALL) NOPASSWD:ALL
write_files:
  - path: /var/www/html/index.html
    permisions: '0644'
    content: |
      Hello from {{self.name}}
ntp:
  servers: [time.example.org]
runcmd:
  - systemctl enable --now nginx

[parameters]
user = text
user.default = ada
`

test('the editor checks, plans and completes a cloud-config', { tags: ['chromium', 'slow'] }, async () => {
  await using started = new AsyncDisposableStack()
  const coordinator = await startCoordinator({})
  started.defer(() => coordinator.stop())
  const browser = await launchChromium()
  started.defer(() => browser.close())
  const { page, consoleErrors } = await openPage(browser, coordinator.url)
  await signUpInPage(page, 'ann', 'a long enough password')
  await page.goto('/contexts/new')
  await pasteContext(page, CONTEXT)
  for (const text of ['Did you mean "permissions"?', 'package nginx', 'sudo rules of ada', 'cloud-init runs ntp']) {
    await page.getByText(text).first().waitFor()
  }
  expect(await findViolations(page)).toEqual([])
  const editor = page.getByRole('textbox', { name: 'Context text' })
  await editor.getByText('Serves one page.').click()
  await page.keyboard.press('End')
  await page.keyboard.type('\ntimez')
  await page.getByRole('option', { name: 'timezone' }).click()
  await page.keyboard.type('UTC')
  await page.getByText('time zone UTC').waitFor()
  expect(consoleErrors).toEqual([])
})
