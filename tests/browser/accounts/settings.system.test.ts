import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Person, signUp } from '../../running/account.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { unlabeledControls } from '../accessibility.ts'
import { launchChromium, openPage, openPageOf } from '../chromium.ts'

const NEW_PASSWORD = 'a password made later'

describe('the settings page', { tags: ['chromium'] }, () => {
  let coordinator: Coordinator
  let person: Person
  let browser: Browser
  beforeAll(async () => {
    coordinator = await startCoordinator()
    person = await signUp(coordinator.url)
    browser = await launchChromium()
  })
  afterAll(async () => {
    await browser?.close()
    await coordinator?.stop()
  })

  async function signIn(password: string): Promise<Page> {
    const { page } = await openPageOf({ login: person.login, password }, browser, coordinator.url)
    await page.goto('/settings')
    await page.getByRole('list', { name: 'Sessions' }).getByText('this browser', { exact: true }).waitFor()
    return page
  }

  test('signs out another browser immediately and lists only active sessions', async () => {
    const [here, there] = [await signIn(person.password), await signIn(person.password)]
    const sessions = here.getByRole('list', { name: 'Sessions' }).getByRole('listitem')
    const newest = sessions.first().getByRole('button', { name: 'End session' })
    await newest.waitFor()
    const before = await sessions.count()
    await newest.click()
    await here.getByText('Session ended.').waitFor()
    await there.getByText('You are signed out').waitFor()
    await sessions.nth(before - 1).waitFor({ state: 'detached' })
    expect(await unlabeledControls(here)).toEqual([])
  })

  test('signs another browser in by its code, without a password', async () => {
    const here = await signIn(person.password)
    const { page: there, consoleErrors } = await openPage(browser, coordinator.url)
    await there.goto('/signin')
    await there.getByRole('link', { name: 'Sign in with another device' }).click()
    const code = await there.getByLabel('Code').textContent()
    await here.getByRole('link', { name: 'Sign in another device' }).click()
    await here.getByLabel('Code').fill(code ?? '')
    await here.getByRole('button', { name: 'Approve' }).click()
    await here.getByText('The other browser is signed in').waitFor()
    await there.getByRole('heading', { name: 'Dashboard' }).or(there.getByText(person.login)).first().waitFor()
    // Polling returns 400 until the code is approved.
    expect(consoleErrors.filter((complaint) => !complaint.includes('status of 400'))).toEqual([])
  })

  test('changes the password: a wrong one shows an error, the right one ends the other sessions', async () => {
    const [here, there] = [await signIn(person.password), await signIn(person.password)]
    const form = here.getByRole('region', { name: 'Password', exact: true })
    await form.getByLabel('Current password').fill('not the password')
    await form.getByLabel('New password').fill(NEW_PASSWORD)
    await form.getByRole('button', { name: 'Change password' }).click()
    await form.getByRole('alert').getByText('Wrong password', { exact: true }).waitFor()
    await form.getByLabel('Current password').fill(person.password)
    await form.getByRole('button', { name: 'Change password' }).click()
    await form.getByText('Password changed.').waitFor()
    await there.getByText('You are signed out').waitFor()
    const sessions = here.getByRole('list', { name: 'Sessions' }).getByRole('listitem')
    await sessions.nth(1).waitFor({ state: 'detached' })
    expect(await sessions.count()).toBe(1)
  })

  test('deletes the account after its name and password are entered', async () => {
    const page = await signIn(NEW_PASSWORD)
    await page.getByRole('button', { name: 'Delete my account' }).click()
    const dialog = page.getByRole('dialog', { name: 'Delete your account?' })
    const confirm = dialog.getByRole('button', { name: 'Permanently delete' })
    await dialog.getByLabel('to confirm').fill(person.login)
    expect(await confirm.isDisabled()).toBe(true)
    await dialog.getByLabel('Password', { exact: true }).fill(NEW_PASSWORD)
    await confirm.click()
    await page.waitForURL((url) => url.pathname.startsWith('/signin'))
    await page.getByLabel('Username', { exact: true }).fill(person.login)
    await page.getByLabel('Password', { exact: true }).fill(NEW_PASSWORD)
    await page.getByRole('button', { name: 'Sign in' }).click()
    await page.getByText('Wrong username or password').first().waitFor()
  })
})
