import { expect, test } from 'vitest'
import { sshKeyOf } from '../../cli/harness/ssh-keys.ts'
import { createCloudHere } from '../../clouds/cloud-agent.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { findViolationsInEachLayout } from '../accessibility.ts'
import { launchChromium, openPage } from '../chromium.ts'
import { saveClusterInPage, signUpInPage } from '../page-actions.ts'

const LONG = { timeout: 120_000 }
const WIDTHS = [375, 1280]
const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services: [{ name: head, type: fixed }]
users: []
clouds: [{ agent: here }]
`

test('the deployer becomes the first admin, and manages users and keys on the page', {
  tags: ['chromium'],
  timeout: 600_000,
}, async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const cloud = stack.use(await createCloudHere())
  const browser = await launchChromium()
  stack.defer(() => browser.close())
  const { page } = await openPage(browser, coordinator.url)
  await page.emulateMedia({ reducedMotion: 'reduce' })
  await signUpInPage(page, 'ann', 'a long enough password')
  const dialog = page.getByRole('dialog')
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const confirm = async (name: string) => {
    await dialog.getByRole('button', { name, exact: true }).click()
    await dialog.waitFor({ state: 'hidden' })
  }
  const keys = page.getByLabel('Public ssh keys')
  const card = (name: string) => page.getByRole('group', { name, exact: true })
  const add = async (name: string, key: string) => {
    await page.getByLabel('User name').fill(name)
    await keys.fill(key)
    await button('Add user').click()
  }

  await page.goto('/clouds')
  await button('Add a cloud').first().click()
  await dialog.getByLabel('Name').fill('here')
  await dialog.getByRole('button', { name: 'Add cloud' }).click()
  await cloud.enroll(coordinator.url, (await dialog.getByLabel('Token').textContent()) ?? '')
  cloud.start()
  await dialog.getByText('The agent for here is connected').waitFor(LONG)
  await saveClusterInPage(page, DEFINITION)
  await button('Plan deployment').click()

  await page.getByText('Nobody can log in').waitFor(LONG)
  await button('Launch 1 machine').click({ ...LONG, trial: true })
  await keys.fill(sshKeyOf('ann').slice(0, 40))
  await page.getByText('This public key is truncated or damaged').waitFor()
  expect(await button('Launch 1 machine').isDisabled()).toBe(true)
  await keys.fill(sshKeyOf('ann'))
  await page.getByText('You log in as ann, with the key').waitFor()
  await button('Launch 1 machine').click({ ...LONG, trial: true })
  expect(await findViolationsInEachLayout(page, WIDTHS)).toEqual({})
  await button('Launch 1 machine').click()
  await page.getByText('1 machine ready').waitFor(LONG)

  await page.getByRole('tab', { name: 'Settings' }).click()
  await page.getByRole('link', { name: 'Users', exact: true }).click()
  await card('ann').getByRole('button', { name: 'Revoke sudo' }).click()
  await dialog.getByText('ann is the only admin').waitFor()
  await confirm('Cancel')

  await add('emmy', sshKeyOf('emmy'))
  await card('emmy').waitFor()
  await page.getByText('The change is in effect on 1 of 1 machine').waitFor(LONG)
  await add('emmy', sshKeyOf('lise'))
  await dialog.getByText('emmy is a user already').waitFor()
  await confirm('Give access')
  const fingerprints = () => card('emmy').getByText('SHA256:').allTextContents()
  await expect.poll(fingerprints).toHaveLength(2)
  expect(await findViolationsInEachLayout(page, WIDTHS)).toEqual({})

  const [first, second] = await fingerprints()
  await button(`Remove the key ${first}`).click()
  await confirm('Remove key')
  await expect.poll(fingerprints).toEqual([second])

  await button('Remove emmy').click()
  await dialog.getByRole('textbox').fill('emmy')
  await confirm('Remove user')
  await page.getByText('Removed, with their files and uids kept: emmy').waitFor()
  await card('ann').getByText('admin', { exact: true }).waitFor()
})
