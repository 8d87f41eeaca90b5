import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readFilledIn } from '../../library.ts'
import { runMuster } from '../../program.ts'
import { type Person, signUp } from '../../running/account.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { findViolations, findViolationsInEachLayout, SETTLED } from '../accessibility.ts'
import { launchChromium, type MonitoredPage, openPage } from '../chromium.ts'
import { navigate, pressOn, tabTo, typeInto } from '../page-actions.ts'

describe('in both color schemes', { tags: ['chromium'] }, () => {
  let coordinator: Coordinator
  let person: Person
  let browser: Browser
  let opened: MonitoredPage
  let contextId: string
  beforeAll(async () => {
    coordinator = await startCoordinator()
    person = await signUp(coordinator.url)
    const version = { format: 'plain', body: readFilledIn('lhc-desktop'), note: 'first' } as const
    const created = await person.api.contexts.create({ name: 'atlas', description: '', ...version })
    contextId = created.value.id
    // With two versions, the version list shows all of its links.
    await person.api.contexts.saveVersion(
      contextId,
      { ...version, body: `${version.body}\n`, note: 'second' },
      created.etag,
    )
    browser = await launchChromium()
    opened = await openPage(browser, coordinator.url)
    await opened.page.goto('/signin')
  })
  afterAll(async () => {
    await browser?.close()
    await coordinator?.stop()
  })

  /** Opens a page, waits for it to load, and lists its WCAG 2.2 A and AA violations. */
  async function audit(path: string, shows: string): Promise<Readonly<Record<string, readonly string[]>>> {
    const { page } = opened
    await (path.includes('#') ? page.goto(path) : navigate(page, path))
    await page.getByText(shows).first().waitFor()
    expect(await findViolations(page, 'labels'), path).toEqual([])
    return await findViolationsInEachLayout(page)
  }

  test('the public pages are accessible', async () => {
    expect(await audit('/signup', 'Create account')).toEqual({})
    expect(await audit('/signin', 'Sign in')).toEqual({})
  })

  test('the API reference is accessible', async () => {
    const { page } = opened
    await page.emulateMedia({ colorScheme: 'light' })
    // The page parses all routes before it shows any, which is slow on a busy machine.
    await page.goto('/docs', { timeout: 120_000 })
    await page.getByText('Create an account and sign in').waitFor({ timeout: 120_000 })
    expect(await findViolations(page)).toEqual([])
    // The page does this itself when it is loaded in dark mode.
    await page.evaluate('document.documentElement.classList.add("dark-mode")')
    await page.evaluate(SETTLED)
    expect(await findViolations(page, 'colors')).toEqual([])
  })

  test('the pages for signed-in users are accessible', async () => {
    const { page } = opened
    await page.goto('/signin')
    await page.getByLabel('Username', { exact: true }).fill(person.login)
    await page.getByLabel('Password', { exact: true }).fill(person.password)
    await page.getByRole('button', { name: 'Sign in' }).click()
    await page.waitForURL((url) => !url.pathname.startsWith('/signin'))
    const pages = [
      ['/', 'New cluster'],
      ['/contexts', 'atlas'],
      [`/contexts/${contextId}`, 'Enterprise Linux 9 container'],
      [`/contexts/${contextId}?tab=versions`, 'Edit from here'],
      [`/contexts/${contextId}?tab=sharing`, 'Not shared with anyone'],
      [`/contexts/${contextId}/edit`, 'What this does'],
      ['/contexts/new', 'What this does'],
      ['/pair', 'Find machine'],
      ['/machines', 'Machines'],
      ['/groups', 'No groups yet'],
      ['/settings', 'this browser'],
    ] as const
    await expectOpen(pages)
  })

  test('the group and operator pages are accessible', async () => {
    const host = await signUp(coordinator.url, 'host')
    const [own, other] = [
      await person.api.groups.create({ name: 'pool' }),
      await host.api.groups.create({ name: 'lab' }),
    ]
    const { token } = await host.api.groups.invite(other.id, { uses: 1, expiresInDays: 1 })
    const role = ['user', 'role', person.login, 'operator', '--data', coordinator.dataFolder]
    expect(await runMuster('muster-coordinator', role)).toMatchObject({ code: 0 })
    await expectOpen([
      [`/groups/${own.id}`, 'Invite people'],
      [`/groups/join#${token}`, 'invited you to the group'],
      ['/administration', 'Accounts'],
    ])
    await appointByKeyboard(opened.page, 'host')
  })

  async function expectOpen(pages: readonly (readonly [path: string, shows: string])[]): Promise<void> {
    for (const [path, shows] of pages) expect(await audit(path, shows), path).toEqual({})
    expect(opened.consoleErrors).toEqual([])
  }
})

/** On the operators page, finds a user, grants and revokes the role, and searches for failed machines. */
async function appointByKeyboard(page: Page, login: string): Promise<void> {
  await typeInto(page, page.getByRole('textbox', { name: 'Filter by username' }), login)
  await pressOn(page, page.getByRole('button', { name: `Make operator: ${login}` }))
  await pressOn(page, page.getByRole('button', { name: `Remove role: ${login}` }))
  await page.getByRole('button', { name: `Make operator: ${login}` }).waitFor()
  await tabTo(page, page.getByRole('switch', { name: 'Failed applies only' }))
  await page.keyboard.press('Space')
  await page.getByText('No failed applies.').waitFor()
}
