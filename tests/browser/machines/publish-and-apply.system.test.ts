import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { verifiesPassword } from '../../public-contexts/inspect-tree.ts'
import { type Machine, startMachine } from '../../running/agent.ts'
import { type Recorder, startRecorder } from '../../secrets/recorder.ts'
import { hunt } from '../../secrets/secret-hunt.ts'
import { type SignOnWorld, startSignOnWorld } from '../../sso/sign-on-world.ts'
import { readAccount } from '../../trees/accounts.ts'
import { copyTree, type TreeCopy } from '../../trees/debian-tree.ts'
import { launchChromium, openPage } from '../chromium.ts'
import { pairInPage, passProvider, pasteContext } from '../page-actions.ts'
import { readStored } from '../stack.ts'

/** Programs start sequentially, and the test host may be busy. */
vi.setConfig({ testTimeout: 180_000 })

/** Random per run, so any occurrence must come from this run. */
const PASSWORD_OF_ALICE = `Alice-${randomBytes(6).toString('hex')}`
const PASSWORD_OF_BOB = `Bob-${randomBytes(6).toString('hex')}`
const PEOPLE = [
  { login: 'alice', name: 'Alice Example', groups: ['atlas'] },
  { login: 'bob', name: 'Bob Example', groups: ['cms'] },
]

describe("from one user's context to another user's machine", { tags: ['chromium', 'trees'] }, () => {
  const started = new AsyncDisposableStack()
  let recorder: Recorder
  let world: SignOnWorld
  let browser: Browser
  let tree: TreeCopy
  let machine: Machine
  let alice: Page
  let bob: Page
  const consoleErrors: (readonly string[])[] = []
  beforeAll(async () => {
    recorder = started.adopt(await startRecorder(), (one) => one.close())
    const parts = [startSignOnWorld(PEOPLE, { publicUrl: recorder.url }), copyTree(), launchChromium()] as const
    world = started.adopt(await parts[0], (one) => one.stop())
    tree = started.adopt(await parts[1], (one) => one.remove())
    browser = started.adopt(await parts[2], (one) => one.close())
    recorder.forwardTo(world.coordinator.url)
    machine = started.adopt(startMachine(recorder.url, tree.root), (one) => one.stop())
    ;[alice, bob] = await Promise.all([signIn('alice'), signIn('bob')])
  })
  afterAll(() => started.disposeAsync())

  async function signIn(login: string): Promise<Page> {
    const watched = await openPage(browser, recorder.url)
    consoleErrors.push(watched.consoleErrors)
    const { page } = watched
    await page.goto('/signin')
    await page.getByRole('button', { name: 'Sign in with Laboratory' }).click()
    await passProvider(page, login)
    await page.getByRole('heading', { name: 'Dashboard' }).waitFor()
    return page
  }

  async function applyPlan(page: Page): Promise<void> {
    await page.getByRole('region', { name: 'Machine plan' }).waitFor()
    await page.getByRole('button', { name: 'Apply', exact: true }).click()
    await page.getByRole('region', { name: 'Result' }).getByRole('heading', { name: 'Applied', exact: true }).waitFor()
  }

  test('Alice fills in the form of a context, and publishes it without her password', async () => {
    await alice.goto('/contexts/new')
    await alice.getByLabel('Name', { exact: true }).fill('atlas')
    await alice.getByLabel('Description', { exact: true }).fill('A worker for ATLAS')
    await alice.getByText('Form', { exact: true }).click()
    await alice.getByLabel('Name of a new account').fill('worker')
    await alice.getByLabel('Password of a new account', { exact: true }).fill(PASSWORD_OF_ALICE)
    await alice.keyboard.press('Tab')
    await alice.getByRole('button', { name: 'Save version 1' }).click()
    await alice.getByRole('tab', { name: 'Market' }).click()
    await alice.getByText(/a secret \(worker-password\)/).waitFor()
    await alice.getByRole('button', { name: 'Replace with parameters' }).click()
    await alice.getByLabel('License').fill('MIT')
    await alice.getByRole('button', { name: 'Publish version 2' }).click()
    await alice.getByText('Version 2 is in the market').waitFor()
  })

  test('Bob, of another group, finds it, fills it in, and pairs a machine with it', async () => {
    await bob.getByRole('link', { name: 'Market', exact: true }).click()
    await bob.getByRole('searchbox', { name: 'Search the market' }).fill('atlas worker')
    await bob.getByRole('link', { name: 'alice/atlas' }).click()
    await bob.getByRole('cell', { name: 'worker-password' }).waitFor()
    await bob.getByRole('link', { name: 'Use on a new machine' }).click()
    await pairInPage(bob, await machine.pin())
    await bob.getByRole('button', { name: 'Preview changes' }).click()
    await bob.getByLabel(/^worker-password/).fill(PASSWORD_OF_BOB)
    await bob.getByRole('button', { name: 'Preview changes' }).click()
    await applyPlan(bob)
    expect(verifiesPassword(PASSWORD_OF_BOB, readAccount(tree.root, 'worker')?.shadow ?? '')).toBe(true)
  })

  test('Alice publishes a version with a new parameter; Bob is prompted only for that, applies it and rolls back', async () => {
    await alice.getByRole('link', { name: 'Edit', exact: true }).click()
    const editor = alice.getByRole('textbox', { name: 'Context text' })
    await editor.getByText('[cernvm]').waitFor()
    await pasteContext(alice, withSite((await editor.locator('.cm-line').allTextContents()).join('\n')))
    await alice.getByRole('button', { name: 'Save version 3' }).click()
    await alice.getByRole('tab', { name: 'Market' }).click()
    await alice.getByRole('button', { name: 'Publish version 3' }).click()
    await alice.getByText('Version 3 is in the market').waitFor()

    await bob.goto('/machines')
    await bob.getByRole('table', { name: 'Machines' }).getByRole('link').first().click()
    await bob.getByText('Version 3 is available').waitFor()
    await bob.goto('/market')
    await bob.getByRole('link', { name: 'alice/atlas' }).click()
    await bob.getByRole('region', { name: 'New since version 2' }).getByText(/SITE=/).waitFor()
    await bob.getByRole('button', { name: 'Apply to my machine…' }).click()
    await bob.getByRole('dialog').getByRole('link').click()
    const form = bob.getByRole('region', { name: 'Context parameters' })
    await form.getByLabel(/^site/).fill('north')
    expect(await form.getByLabel(/^worker-password/).isVisible()).toBe(false)
    await form.getByRole('button', { name: 'Preview changes' }).click()
    await applyPlan(bob)
    const environment = join(tree.root, 'etc/cernvm/environment.conf')
    expect(readFileSync(environment, 'utf8')).toBe('SITE=north\n')
    expect(verifiesPassword(PASSWORD_OF_BOB, readAccount(tree.root, 'worker')?.shadow ?? '')).toBe(true)

    await bob.goto('/machines')
    await bob.getByRole('table', { name: 'Machines' }).getByRole('link').first().click()
    await bob.getByRole('button', { name: 'Undo last apply' }).click()
    await bob.getByRole('dialog').getByRole('button', { name: 'Undo', exact: true }).click()
    await bob.getByRole('region', { name: 'Context' }).getByText('atlas, version 2').waitFor()
    expect(existsSync(environment)).toBe(false)
  })

  test("no page logged an error, and neither user's secrets leaked", () => {
    expect(consoleErrors.flat()).toEqual([])
    const secrets = [
      { name: 'password of Alice', text: PASSWORD_OF_ALICE },
      { name: 'password of Bob', text: PASSWORD_OF_BOB },
    ]
    for (const [location, bytes] of [
      ['stored', readStored(world.coordinator)],
      ['said', recorder.transcript()],
    ] as const) {
      expect(bytes.includes('worker-password'), `${location}: the search looks where contexts are`).toBe(true)
      expect(hunt(bytes, secrets), location).toEqual([])
    }
  })
})

/** The context with one more parameter, which becomes a variable. */
function withSite(text: string): string {
  const declared = text.replace(/^\[parameters\]$/m, '[parameters]\nsite = text')
  return declared.replace(/^\[cernvm\]$/m, '[cernvm]\nenvironment=SITE={{parameter.site}}')
}
