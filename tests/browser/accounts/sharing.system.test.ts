import { openStore, type Store } from '@muster/coordinator/store/store.ts'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { startFakeAgent } from '../../cli/harness/fake-cloud-agent.ts'
import { type Person, signUp } from '../../running/account.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPage, openPageOf } from '../chromium.ts'
import { pressOn, tabTo, typeInto } from '../page-actions.ts'

describe('several people and their browsers', { tags: ['chromium'] }, () => {
  let coordinator: Coordinator
  let browser: Browser
  let alice: Person
  let bob: Person
  let contextId: string
  /** The coordinator's store. A test rolls it back to simulate a restore from backup. */
  let store: Store
  beforeAll(async () => {
    coordinator = await startCoordinator()
    store = await openStore({ kind: 'sqlite', folder: coordinator.dataFolder }, { mustExist: true })
    alice = await signUp(coordinator.url, 'alice')
    bob = await signUp(coordinator.url, 'bob')
    const version = { format: 'plain', body: '[cernvm]\norganisations=ALICE\n', note: '' } as const
    contextId = (await alice.api.contexts.create({ name: 'atlas', description: '', ...version })).value.id
    browser = await launchChromium()
  })
  afterAll(async () => {
    await browser?.close()
    await store?.close()
    await coordinator?.stop()
  })

  async function open(person: Person, path: string): Promise<Page> {
    const { page, context } = await openPageOf(person, browser, coordinator.url)
    onTestFinished(() => context.close())
    await page.goto(path)
    return page
  }

  test('using only the keyboard, a context is shared with another user, who can then edit it', async () => {
    const [there, here] = [await open(bob, '/contexts'), await open(alice, `/contexts/${contextId}?tab=sharing`)]
    await there.getByText('No contexts yet').waitFor()
    await typeInto(here, here.getByRole('combobox', { name: 'Username or group' }), 'bob')
    await tabTo(here, here.getByLabel('Permission', { exact: true }))
    // From "use" to "edit".
    await here.keyboard.press('ArrowDown')
    await pressOn(here, here.getByRole('button', { name: 'Share', exact: true }))
    await here.getByRole('list', { name: 'Shared with' }).getByText('bob').waitFor()
    await pressOn(there, there.getByRole('link', { name: 'atlas' }))
    await there.getByText('You can edit it.').waitFor()
  })

  test('an open page stops showing a context once it is no longer shared', async () => {
    const version = { format: 'plain', body: '[cernvm]\norganisations=CMS\n', note: '' } as const
    const { id } = (await alice.api.contexts.create({ name: 'cms', description: '', ...version })).value
    await alice.api.contexts.shares.set(id, { with: 'bob', right: 'use' })
    const there = await open(bob, `/contexts/${id}`)
    await there.getByRole('heading', { name: 'cms' }).waitFor()
    await alice.api.contexts.shares.end(id, { with: 'bob' })
    await there.getByText('This context is no longer available').waitFor()
    expect(await there.getByRole('main').textContent()).not.toContain('cms')
  })

  test('an outdated cloud access list is signed again without the users that its owner excludes', async () => {
    const carol = await signUp(coordinator.url, 'carol')
    const { cloud, token } = await carol.api.clouds.create({ name: 'north' })
    await using _agent = await startFakeAgent(coordinator.url, token)
    const here = await open(carol, `/clouds/${cloud.id}`)
    const table = here.getByRole('table', { name: 'Access' })
    for (const login of ['bob', 'alice']) {
      await here.getByRole('button', { name: 'Share…' }).click()
      await here.getByRole('combobox', { name: 'Username or group' }).fill(login)
      await here.getByRole('button', { name: 'Share', exact: true }).click()
      await table.getByText(login).waitFor()
    }
    const backup = await store.read.cloudAccess.of(cloud.id)
    await here.getByRole('button', { name: 'Stop sharing with bob' }).click()
    await table.getByText('bob').waitFor({ state: 'detached' })

    if (backup !== undefined) await store.write((tx) => tx.cloudAccess.set(backup))
    await here.reload()
    await here.getByText('This browser has seen a newer list').waitFor()
    expect(await findViolations(here)).toEqual([])
    expect(await here.getByRole('button', { name: /^Stop sharing/ }).count()).toBe(0)
    await here.getByRole('checkbox', { name: 'bob' }).uncheck()
    await here.getByRole('button', { name: 'Sign list' }).click()
    await here.getByRole('button', { name: 'Stop sharing with alice' }).waitFor()
    expect(await here.getByRole('main').textContent()).not.toMatch(/bob|newer list/)
  })

  test('a browser is signed in by its code, and notices at once when its session is ended', async () => {
    const here = await open(await signUp(coordinator.url, 'dora'), '/settings')
    const { page: there, consoleErrors } = await openPage(browser, coordinator.url)
    await there.goto('/signin')
    await there.getByRole('link', { name: 'Sign in with another device' }).click()
    const code = await there.getByLabel('Code').textContent()
    await here.getByRole('link', { name: 'Sign in another device' }).click()
    await here.getByLabel('Code').fill(code ?? '')
    await here.getByRole('button', { name: 'Approve' }).click()
    await here.getByText('The other browser is signed in').waitFor()
    await there.getByRole('heading', { name: 'Dashboard' }).waitFor()
    // Polling returns 400 until the code is approved.
    expect(consoleErrors.filter((complaint) => !complaint.includes('status of 400'))).toEqual([])

    await here.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Settings' }).click()
    const newest = here.getByRole('list', { name: 'Sessions' }).getByRole('listitem').first()
    await newest.getByRole('button', { name: 'End session' }).click()
    await there.getByText('You are signed out').waitFor()
  })

  test('an invitation leads through sign-in to the group and never appears in a URL', async () => {
    const here = await open(alice, '/groups')
    await pressOn(here, here.getByRole('button', { name: 'New group' }))
    await typeInto(here, here.getByLabel('Name', { exact: true }), 'pool')
    await here.keyboard.press('Enter')
    await pressOn(here, here.getByRole('button', { name: 'Create link' }))
    const link = (await here.getByLabel('Invitation').textContent()) ?? ''
    const { page } = await openPage(browser, coordinator.url)
    await page.goto(link)
    await page.getByLabel('Username', { exact: true }).waitFor()
    expect(page.url()).not.toContain('msi_')
    await page.getByLabel('Username', { exact: true }).fill(bob.login)
    await page.getByLabel('Password', { exact: true }).fill(bob.password)
    await page.getByRole('button', { name: 'Sign in' }).click()
    await page.getByText('invited you to the group').waitFor()
    await pressOn(page, page.getByRole('button', { name: 'Join' }))
    await page.getByRole('heading', { name: 'alice/pool' }).waitFor()
    await here.getByRole('list', { name: 'Members' }).getByText('bob').waitFor()
  })
})
