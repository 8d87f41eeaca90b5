import { endDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { openStore, type Store } from '@muster/coordinator/store/store.ts'
import { readCloudUsers, shareCloud } from '@muster/protocol/orders/cloud-users.ts'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startFakeAgent } from '../../cli/harness/fake-cloud-agent.ts'
import { deployAs, openTestClient } from '../../owner.ts'
import { type Person, signUp } from '../../running/account.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { openClientOf } from '../../running/own.ts'
import { until } from '../../until.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPage, openPageOf } from '../chromium.ts'
import { pressOn, tabTo, typeInto } from '../page-actions.ts'

describe('sharing', { tags: ['chromium'] }, () => {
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
    const { page } = await openPageOf(person, browser, coordinator.url)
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

  test('removing a client shows the access lists that it signed, and signs them again', async () => {
    const owner = await signUp(coordinator.url, 'olivia')
    const here = await open(owner, '/settings')
    await here.getByRole('list', { name: 'Authorized clients' }).waitFor()
    const phone = await openClientOf(owner.api, 'phone')
    await here.goto('/contexts')
    await here.goto(`/settings#client=${phone.link()}`)
    await here.getByRole('button', { name: 'Authorize' }).click()
    await here.getByText('Your machines now trust this device.').waitFor()
    await phone.synchronize()
    const { cloud } = await owner.api.clouds.create({ name: 'south' })
    await shareCloud(phone, cloud.id, 'bob', () => ({ machines: 2 }))

    await here.getByRole('button', { name: 'Remove phone' }).click()
    await here.getByText('guest of the cloud south (2 machines)').waitFor()
    await here.getByRole('checkbox', { name: 'bob' }).check()
    await here.getByRole('dialog').getByRole('button', { name: 'Remove', exact: true }).click()
    await here.getByText('The device is removed.').waitFor()
    await expect(phone.synchronize()).rejects.toMatchObject({ status: 401 })
    await owner.api.accounts.signIn({ login: owner.login, password: owner.password })
    await phone.synchronize()
    expect(await readCloudUsers(phone, cloud.id)).toMatchObject({ staleReason: undefined, users: [{ account: 'bob' }] })
  })

  test('a shared cloud can be left once no cluster has machines there, and its owner sees that', async () => {
    // Only an account's first client can deploy without being linked, so the guest is a new user.
    const [erin, finn] = [await signUp(coordinator.url, 'erin'), await signUp(coordinator.url, 'finn')]
    const { cloud, token } = await erin.api.clouds.create({ name: 'south' })
    await using _agent = await startFakeAgent(coordinator.url, token)
    const here = await open(erin, `/clouds/${cloud.id}`)
    await here.getByRole('button', { name: 'Share…' }).click()
    const sharing = here.getByRole('dialog')
    await sharing.getByRole('combobox', { name: 'Username or group' }).fill('finn')
    await sharing.getByRole('button', { name: 'Share', exact: true }).click()
    await until('finn to have the cloud', async () => (await finn.api.clouds.list()).items[0])
    const client = await openTestClient(finn.api)
    const definition = {
      services: [{ name: 'worker', kind: 'scalable', min: 1 } as const],
      clouds: [{ name: 'south', cloud: 'erin/south' }],
    }
    const { cluster } = await deployAs(client, { name: 'farm', definition })

    const there = await open(finn, '/clouds')
    await there.getByRole('link', { name: 'erin/south' }).click()
    const giveBack = there.getByRole('button', { name: 'Remove from my list…' })
    await giveBack.click()
    const dialog = there.getByRole('dialog')
    await dialog.getByRole('link', { name: 'farm' }).waitFor()
    expect(await findViolations(there)).toEqual([])
    await there.keyboard.press('Escape')
    await endDeployment(client, cluster, { now: Date.now() })
    await until('the machines to be gone', async () => {
      const { state } = await finn.api.clusters.deployment(cluster.id)
      return state === 'ended' || undefined
    })
    await giveBack.click()
    await dialog.getByRole('button', { name: 'Remove from my list' }).click()
    await there.getByText('No clouds yet').waitFor()

    const note = here.getByRole('row').filter({ hasText: 'finn' }).getByText('declined access')
    await note.waitFor()
    expect(await findViolations(here)).toEqual([])
    await here.getByRole('button', { name: 'Share again with finn' }).click()
    await sharing.getByRole('button', { name: 'Share', exact: true }).click()
    await note.waitFor({ state: 'detached' })
    await there.getByRole('link', { name: 'erin/south' }).waitFor()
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

    const version = { format: 'plain', body: '[cernvm]\norganisations=LHCb\n', note: '' } as const
    const { id } = (await alice.api.contexts.create({ name: 'lhcb', description: '', ...version })).value
    await alice.api.contexts.shares.set(id, { with: 'alice/pool', right: 'use' })
    await page.goto(`/contexts/${id}`)
    await page.getByText('You have access as a member of alice/pool').waitFor()
    expect(await findViolations(page)).toEqual([])
    await page.getByRole('alert').getByRole('link', { name: 'Groups' }).click()
    await page.getByRole('link', { name: 'alice/pool' }).waitFor()
  })
})
