import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { findViolations, unlabeledControls } from '../browser/accessibility.ts'
import { launchChromium, openPage } from '../browser/chromium.ts'
import { passProvider } from '../browser/page-actions.ts'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { until } from '../until.ts'
import { type SignOnWorld, startSignOnWorld } from './sign-on-world.ts'

describe('in the browser, with a provider on another site,', { tags: ['chromium'] }, () => {
  let world: SignOnWorld
  let browser: Browser
  beforeAll(async () => {
    const people = [{ login: 'alice', name: 'Alice Example', groups: ['atlas', 'staff'] }]
    const started = [startSignOnWorld(people), launchChromium()] as const
    world = await started[0]
    browser = await started[1]
  })
  afterAll(async () => {
    await browser?.close()
    await world?.stop()
  })

  const open = async () => (await openPage(browser, world.coordinator.url)).page

  async function signIn(page: Page, title: string, login: string): Promise<void> {
    await page.goto('/signin?next=/settings')
    await page.getByRole('button', { name: `Sign in with ${title}` }).click()
    await passProvider(page, login)
    await page.getByRole('region', { name: 'Identity providers' }).waitFor()
  }

  test('a user signs in, and chooses another name where hers is taken', async () => {
    const page = await open()
    await page.goto('/signin')
    await page.getByRole('button', { name: 'Sign in with Laboratory' }).waitFor()
    expect([...(await unlabeledControls(page)), ...(await findViolations(page))]).toEqual([])
    await signIn(page, 'Laboratory', 'alice')
    await page.getByText('Your groups: lab:atlas, lab:staff').waitFor()
    expect([...(await unlabeledControls(page)), ...(await findViolations(page))]).toEqual([])
    const other = await open()
    await other.goto('/signin?next=/settings')
    await other.getByRole('button', { name: 'Sign in with Campus' }).click()
    await passProvider(other, 'alice')
    await other.getByText('The username alice is already taken.').waitFor()
    await other.getByRole('button', { name: 'Continue as alice-2' }).click()
    await other.getByText('Your groups: campus:atlas, campus:staff').waitFor()
  })

  test('a CLI client is approved, then creates a token and deletes the account after reauthentication', async () => {
    world.people = [...world.people, { login: 'dave', name: 'Dave' }]
    const page = await open()
    using cli = createCommandLine(world.coordinator.url)
    const login = cli.start(['login'])
    const code = await until('the code of muster login', () => /\b[A-Z]{4}-[A-Z]{4}\b/.exec(login.stderr())?.[0])
    await page.goto(`/device?code=${code}`)
    await page.getByRole('button', { name: 'Sign in with Laboratory' }).click()
    await passProvider(page, 'dave')
    await page.getByRole('button', { name: 'Approve' }).click()
    await page.getByText('You can close this page').waitFor()
    expect((await login.ended).code).toBe(0)
    expect((await cli.run(['whoami'])).stdout).toContain('dave')

    // What a token may not do is confirmed at the provider, since there is no password.
    const making = cli.start(['token', 'create', 'nightly', '--scope', 'contexts:read'])
    const second = await until('the code of a command', () => /\b[A-Z]{4}-[A-Z]{4}\b/.exec(making.stderr())?.[0])
    await page.goto(`/device?code=${second}`)
    await page.getByText(', to create a token').waitFor()
    expect([...(await unlabeledControls(page)), ...(await findViolations(page))]).toEqual([])
    await page.getByRole('button', { name: 'Sign in again with Laboratory' }).click()
    await passProvider(page, 'dave')
    await page.getByRole('button', { name: 'Approve' }).click()
    await page.getByText('The command continues in your terminal').waitFor()
    expect(await making.ended).toMatchObject({ code: 0, stdout: expect.stringMatching(/^mst_/) })

    await page.goto('/settings')
    await page.getByRole('button', { name: 'Delete my account' }).click()
    await page.getByLabel('to confirm').fill('dave')
    await page.getByRole('button', { name: 'Permanently delete' }).click()
    await page.waitForURL((url) => url.pathname === '/signin')
    expect((await cli.run(['whoami'])).code).not.toBe(0)
  })
})
