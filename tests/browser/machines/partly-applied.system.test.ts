import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { signUp } from '../../running/account.ts'
import { startMachine } from '../../running/agent.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { copyTree } from '../../trees/debian-tree.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPageOf } from '../chromium.ts'
import { chooseContext, pairInPage } from '../page-actions.ts'
import { readStored } from '../stack.ts'

const CONTEXT = `#!/bin/sh
test -e /etc/fixed
exit

[cernvm]
users=ada:users:

[checks]
web = http://127.0.0.1:8888/api

[usage]
tunnel = ssh -L 8888:localhost:8888 ada@{{self.address}}
tunnel.help = Open a tunnel from your computer
lab = http://localhost:8888/lab/private-path
lab.help = Then open JupyterLab
trap = javascript:alert(1)
`

test('a partly applied machine says what was not done and how it is used, and "Try again" repairs it', {
  tags: ['chromium', 'trees'],
  timeout: 400_000,
}, async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator({ hasMesh: false })
  stack.defer(() => coordinator.stop())
  const person = await signUp(coordinator.url)
  await person.api.contexts.create({ name: 'lab', description: '', note: '', format: 'plain', body: CONTEXT })
  const browser = await launchChromium()
  stack.defer(() => browser.close())
  const { page } = await openPageOf(person, browser, coordinator.url)
  const { root } = stack.use(await copyTree())
  const machine = startMachine(coordinator.url, root)
  stack.defer(() => machine.stop())
  await page.goto('/pair')
  await pairInPage(page, await machine.pin())
  await chooseContext(page, 'lab')
  await page.getByRole('button', { name: 'Preview changes' }).click()
  const apply = () => page.getByRole('button', { name: 'Apply', exact: true }).click()
  const expectDetails = async () => {
    await page.getByRole('list', { name: 'Not done' }).getByText('the script exited with code 1').waitFor()
    const usage = page.getByRole('region', { name: 'How to use it' })
    await usage.getByText('ssh -L 8888:localhost:8888 ada@').waitFor()
    expect(await usage.getByRole('link').allInnerTexts()).toEqual(['http://localhost:8888/lab/private-path'])
    expect(await findViolations(page, 'colors')).toEqual([])
  }

  await apply()
  await page.getByRole('heading', { name: 'Partly applied' }).waitFor()
  await expectDetails()
  await page.getByRole('link', { name: 'View machine' }).click()
  await page.getByRole('link', { name: 'Try again' }).waitFor()
  await expectDetails()
  expect(readStored(coordinator).includes('ada@ADDRESS')).toBe(false)

  writeFileSync(join(root, 'etc/fixed'), '')
  await page.getByRole('link', { name: 'Try again' }).click()
  await page.getByLabel('Run it again').check()
  await apply()
  await page.getByRole('link', { name: 'View machine' }).click()
  await page.getByText('Configured', { exact: true }).waitFor()
})
