import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readFilledIn } from '../../library.ts'
import { type Person, signUp } from '../../running/account.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { findViolations, findViolationsInEachLayout } from '../accessibility.ts'
import { launchChromium, type MonitoredPage, openPage, openPageOf } from '../chromium.ts'
import { pasteContext, pressOn, typeInto } from '../page-actions.ts'
import { saveScreenshot } from '../screenshots.ts'

const TEXT = '[cernvm]\norganisations=ALICE\nusers=eve:eve:sesame\n'
const HOSTILE =
  '# Use it\n\n<script>alert(1)</script> ![dot](https://elsewhere.test/dot.png) [go](javascript:alert(1))\n'

describe('the market and the editor', { tags: ['chromium'] }, () => {
  let coordinator: Coordinator
  let browser: Browser
  let alice: Person
  let bob: Person
  let contextId: string
  let folder: string
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-market-'))
    const configFile = join(folder, 'coordinator.ini')
    writeFileSync(configFile, 'market = public\n')
    coordinator = await startCoordinator({ configFile })
    alice = await signUp(coordinator.url, 'alice')
    bob = await signUp(coordinator.url, 'bob')
    const version = { format: 'plain', body: TEXT, note: '' } as const
    contextId = (await alice.api.contexts.create({ name: 'atlas', description: 'A desk', ...version })).value.id
    browser = await launchChromium()
  })
  afterAll(async () => {
    await browser?.close()
    await coordinator?.stop()
    rmSync(folder, { recursive: true })
  })

  async function open(person: Person, path: string): Promise<MonitoredPage> {
    const watched = await openPageOf(person, browser, coordinator.url)
    await watched.page.goto(path)
    return watched
  }

  test('a visitor searches, filters and sorts, and returns to the entry after signing in', async () => {
    const { page, consoleErrors } = await openPage(browser, coordinator.url)
    await page.goto('/market')
    const cards = page.getByRole('list', { name: 'Listings' }).getByRole('link')
    await cards.getByText('muster/jupyterlab').waitFor()
    await saveScreenshot(page, 'market', 900)
    expect(await findViolationsInEachLayout(page, [1280, 390])).toEqual({})
    await page.getByRole('searchbox').pressSequentially('cvmfs')
    await page.getByLabel('Kind').selectOption('Clusters')
    await page.getByText('3 listings', { exact: true }).waitFor()
    await page.getByRole('button', { name: 'Notebooks' }).click()
    await page.getByRole('link', { name: 'Show all listings' }).click()
    await page.getByLabel('Sort by').selectOption('title')
    await cards.first().getByText('muster/apptainer').waitFor()

    await page.getByRole('link', { name: 'muster/jupyterlab' }).click()
    await page.getByText(/^It is only reachable through SSH/).waitFor()
    expect(await findViolationsInEachLayout(page, [390])).toEqual({})
    const entryUrl = page.url()
    await page.getByRole('link', { name: 'Sign in to use it' }).click()
    await page.getByLabel('Username').fill(bob.login)
    await page.locator('input[type=password]').fill(bob.password)
    await page.keyboard.press('Enter')
    await page.getByRole('link', { name: 'Use on a new machine' }).waitFor()
    expect(page.url()).toBe(entryUrl)
    expect(consoleErrors).toEqual([])
  }, 120_000)

  test('using only the keyboard, a password becomes a parameter before publishing, and another user finds and copies the context', async () => {
    const { page: here } = await open(alice, `/contexts/${contextId}?tab=market`)
    await here.getByText('Line 3: a secret (eve-password)').waitFor()
    await pressOn(here, here.getByRole('button', { name: 'Replace with parameters' }))
    await here.getByLabel('Title').fill('Analysis desk')
    await here.getByLabel('Category').selectOption('Desktops')
    await here.getByLabel('Icon').selectOption('atom')
    await typeInto(here, here.getByLabel('License'), 'MIT')
    await typeInto(here, here.getByRole('combobox', { name: 'Tags' }), 'alice')
    await here.keyboard.press('Enter')
    await typeInto(here, here.getByLabel('Description', { exact: true }), HOSTILE)
    expect(await findViolations(here)).toEqual([])
    await pressOn(here, here.getByRole('button', { name: 'Publish version 2' }))
    await here.getByText('Version 2 is in the market').waitFor()
    expect(await bob.api.market.get(contextId)).toMatchObject({
      title: 'Analysis desk',
      category: 'desktops',
      icon: 'atom',
    })

    const { page: there, consoleErrors } = await open(bob, '/market')
    await typeInto(there, there.getByRole('searchbox', { name: 'Search the market' }), 'desk ali')
    await there.getByText('2 listings', { exact: true }).waitFor()
    expect(await findViolations(there)).toEqual([])
    await pressOn(there, there.getByRole('link', { name: 'alice/atlas' }))
    await there.getByRole('heading', { name: 'Use it' }).waitFor()
    await there.getByRole('cell', { name: 'eve-password' }).waitFor()
    // None of it is executed or loaded.
    expect(await there.getByRole('link', { name: 'dot' }).getAttribute('href')).toBe('https://elsewhere.test/dot.png')
    expect(await there.locator('main img, main script, main a[href^="javascript"]').count()).toBe(0)
    expect(await there.content()).not.toContain('sesame')
    expect(await findViolations(there)).toEqual([])
    await pressOn(there, there.getByRole('button', { name: '0 stars' }))
    await there.getByRole('button', { name: '1 star' }).waitFor()
    await pressOn(there, there.getByRole('button', { name: 'Report…' }))
    await typeInto(there, there.getByLabel('What is wrong with it?'), 'It asks for too much.')
    await pressOn(there, there.getByRole('button', { name: 'Send report' }))
    await there.getByRole('button', { name: 'Reported' }).waitFor()
    await pressOn(there, there.getByRole('button', { name: 'Copy…' }))
    await pressOn(there, there.getByRole('button', { name: 'Copy', exact: true }))
    await there.getByRole('heading', { name: 'atlas' }).waitFor()
    expect((await bob.api.contexts.list({ name: 'atlas' })).items).toHaveLength(1)
    expect(consoleErrors).toEqual([])
  })

  test('a context is edited in the form, and a password is hashed immediately', async () => {
    const { page, consoleErrors } = await open(bob, '/contexts/new')
    await pasteContext(
      page,
      readFilledIn('lhc-desktop').replace('[cernvm]', '[cernvm]\nenvironment=ATLAS_LOCAL_ROOT_BASE=/cvmfs'),
    )
    await page.getByText('Form', { exact: true }).click()
    for (const chapter of ['Software', 'Desktop', 'Services', 'Network']) {
      await page.getByRole('button', { name: new RegExp(`^${chapter}`) }).click()
    }
    expect(await page.getByText(/cvmfs_branch|Cluster membership/).count()).toBe(0)
    await page.getByLabel('Name of a new account').fill('bob')
    await page.getByLabel('Password of a new account', { exact: true }).fill('correct horse battery')
    await page.getByLabel('Value of ATLAS_LOCAL_ROOT_BASE').fill('/opt/atlas')
    await page.keyboard.press('Tab')
    expect(await findViolations(page)).toEqual([])
    await page.getByText('Text', { exact: true }).click()
    const text = page.getByRole('textbox', { name: 'Context text' })
    await expect
      .poll(() => text.textContent())
      .toMatch(/users=physicist:physicist:,bob::\$6\$[./0-9A-Za-z]{16}\$[./0-9A-Za-z]{86}/)
    expect(await text.textContent()).toMatch(/environment=ATLAS_LOCAL_ROOT_BASE=\/opt\/atlas/)
    expect(consoleErrors).toEqual([])
  })
})
