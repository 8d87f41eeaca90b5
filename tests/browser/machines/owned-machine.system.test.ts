import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { fallSilent } from '../../running/fall-silent.ts'
import { hunt } from '../../secrets/secret-hunt.ts'
import { readAccount } from '../../trees/accounts.ts'
import { until } from '../../until.ts'
import { unlabeledControls } from '../accessibility.ts'
import type { MonitoredPage } from '../chromium.ts'
import { chooseContext, pairInPage, pasteContext, signInOnPage, signUpInPage } from '../page-actions.ts'
import { saveScreenshot } from '../screenshots.ts'
import { type Stack, startStack } from '../stack.ts'

vi.setConfig({ testTimeout: 300_000 })

/** Random per run, so any occurrence must come from this run. */
const PASSWORD = `Sealed-${randomBytes(6).toString('hex')}`
const POOL_KEY = `Pool-${randomBytes(6).toString('hex')}`
const PASSPHRASE = `orchid ${randomBytes(6).toString('hex')} lantern`

/** Sealing and opening take two seconds of CPU time, and the CPU may be busy. */
const SEALING = { timeout: 150_000 }

/** Each version names a different user, so the machine's accounts show which version it has. */
function contextFor(user: string, password = 'secret'): string {
  return `[amiconfig]\nplugins=cernvm\n\n[cernvm]\nusers=${user}:users:${password}\n`
}

/** Prints 25 lines, the last one to standard error, and still exits 0. */
const SCRIPT = '#!/bin/sh\nseq -f "line %g." 24\nls /cvmfs/nothing\nexit 0\n'

/**
 * A context with parameters for the values that differ between machines.
 *
 * @param more - additional parameters and their types
 */
function poolContext(more: Readonly<Record<string, string>> = {}): string {
  const names = ['slots', ...Object.keys(more)]
  const declared = Object.entries({ slots: 'integer', 'pool-key': 'secret', ...more }).map((one) => one.join(' = '))
  const variables = names.map((name) => `${name.toUpperCase()}={{parameter.${name}}}`)
  return `[parameters]\n${declared.join('\n')}\nslots.default = 4\n\n[cernvm]\nusers=pool:pool:{{parameter.pool-key}}\nenvironment=${variables.join(',')}\n`
}

describe('an owned machine, in a browser', { tags: ['chromium', 'trees'] }, () => {
  let stack: Stack
  let opened: MonitoredPage
  let page: Page
  beforeAll(async () => {
    stack = await startStack()
    opened = await stack.openPage()
    page = opened.page
    await signUpInPage(page, 'ann', 'a long enough password')
    await page.goto('/contexts/new')
    await page.getByLabel('Name', { exact: true }).fill('lab')
    await pasteContext(page, contextFor('first'))
    await page.getByRole('button', { name: 'Save version 1' }).click()
    await page.getByRole('heading', { level: 1, name: 'lab' }).waitFor()
  })
  afterAll(() => stack?.stop())

  /** Whether an account is usable. An account removed from the context is locked and keeps its home directory. */
  function isOpen(user: string): boolean {
    const account = readAccount(stack.tree.root, user)
    return account !== undefined && !account.shadow.startsWith('!')
  }

  async function publish(text: string, version: number, name = 'lab'): Promise<void> {
    await page.goto('/contexts')
    await page.getByRole('link', { name, exact: true }).click()
    await page.getByRole('link', { name: 'Edit', exact: true }).click()
    await pasteContext(page, text)
    await page.getByRole('button', { name: `Save version ${version}`, exact: true }).click()
    await page.getByRole('tab', { name: `Versions (${version})` }).waitFor()
  }

  async function openMachine(shown: Page = page): Promise<void> {
    await shown.goto('/machines')
    await shown.getByRole('table', { name: 'Machines' }).getByRole('link').first().click()
    await shown.getByRole('region', { name: 'Context' }).waitFor()
  }

  async function applyPlan(shown: Page = page): Promise<void> {
    await shown.getByRole('region', { name: 'Machine plan' }).waitFor()
    await shown.getByRole('button', { name: 'Apply', exact: true }).click()
    const result = shown.getByRole('region', { name: 'Result' })
    await result.getByRole('heading', { name: 'Applied', exact: true }).waitFor()
  }

  /** Checks the dashboard, then navigates back. */
  async function expectUpdateOnDashboard(): Promise<void> {
    await page.goto('/')
    const machines = page.getByRole('table', { name: 'Machines' })
    const update = await machines.getByRole('link', { name: /^Update .* to version 2$/ }).elementHandle()
    // Both links are measured at once, because the reminder about a recovery key loads later and moves the page.
    const gap = await machines
      .getByRole('link', { name: 'lab, version 1' })
      .evaluate(
        (present, below) => (below?.getBoundingClientRect().top ?? Number.NaN) - present.getBoundingClientRect().bottom,
        update,
      )
    expect(gap).toBeGreaterThanOrEqual(0)
    await page.goto('/contexts')
    const context = page.getByRole('table', { name: 'Contexts' }).getByRole('row', { name: /^lab/ })
    expect(await context.getByRole('cell').nth(2).textContent()).toBe('1 machine')
    await page.goBack()
    await page.goBack()
  }

  test('gets its first context after the tab was lost at the plan', async () => {
    const pin = await stack.machine.pin()
    await page.goto('/pair')
    await pairInPage(page, pin)
    const choose = page.getByRole('region', { name: 'Choose a context' })
    await chooseContext(page, 'lab')
    await choose.getByRole('button', { name: 'Preview changes' }).click()
    await page.getByRole('region', { name: 'Machine plan' }).waitFor()
    expect(await unlabeledControls(page)).toEqual([])
    await page.reload()
    await applyPlan()
    expect(isOpen('first')).toBe(true)
  })

  test('is flagged as outdated, shows the diff and gets the new version', async () => {
    await publish(`${SCRIPT}${contextFor('second')}`, 2)
    await page.getByText('1 machine has version 1').waitFor()
    await expectUpdateOnDashboard()
    await page.getByRole('link', { name: 'Preview update' }).click()
    const plan = page.getByRole('region', { name: 'Machine plan' })
    await plan
      .getByText(/second/)
      .first()
      .waitFor()
    expect(await plan.textContent()).toContain('first')
    await applyPlan()
    expect([isOpen('first'), isOpen('second')]).toEqual([false, true])
  })

  test('shows the last lines of its script output, and its hardware on request', async () => {
    await openMachine()
    const printed = page.getByRole('region', { name: 'History' }).getByText("cannot access '/cvmfs/nothing'")
    const lines = (await printed.textContent())?.split('\n')
    expect(lines).toHaveLength(20)
    expect(lines).toContain('line 24.')
    expect(hunt(stack.stored(), [{ name: 'output', text: 'cannot access' }])).toEqual([])

    const about = page.getByRole('region', { name: 'About' })
    expect(await about.textContent()).not.toContain('Network cards')
    await about.getByRole('button', { name: 'Show hardware' }).click()
    await about.getByText('Network cards').waitFor({ timeout: 60_000 })
    expect(await about.textContent()).toMatch(/Disks.+Graphics.+Network cards.+Virtualization./)
  })

  test('rolls back to the previous version and keeps both applies in its history', async () => {
    await openMachine()
    await page.getByRole('button', { name: 'Undo last apply' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Undo', exact: true }).click()
    await page.getByRole('region', { name: 'Context' }).getByText('lab, version 1').waitFor()
    expect([isOpen('first'), isOpen('second')]).toEqual([true, false])
    const history = page.getByRole('region', { name: 'History' })
    await history.getByText('lab, version 2').first().waitFor()
    expect(await unlabeledControls(page)).toEqual([])
  })

  test('asks before a changed script runs again, and stops a long apply', async () => {
    await page.goto('/contexts/new')
    await page.getByLabel('Name', { exact: true }).fill('copy')
    await pasteContext(page, SCRIPT.replace('exit 0', 'sleep infinity\nexit 0') + contextFor('second'))
    await page.getByRole('button', { name: 'Save version 1' }).click()
    await page.getByRole('heading', { level: 1, name: 'copy' }).waitFor()
    await openMachine()
    await page.getByRole('link', { name: 'Change context' }).click()
    await chooseContext(page, 'copy')
    await page.getByRole('button', { name: 'Preview changes' }).click()
    await page.getByText('Run this script again?').waitFor()
    const apply = page.getByRole('button', { name: 'Apply', exact: true })
    expect(await apply.isDisabled()).toBe(true)
    await saveScreenshot(page, 'rerun-prompt', 820)
    await page.getByLabel('Run it again').check()
    expect(await unlabeledControls(page)).toEqual([])
    await apply.click()
    await page
      .getByRole('list', { name: 'Changes made' })
      .getByText(/^script of/)
      .waitFor()
    await page.getByRole('button', { name: 'Stop applying' }).click()
    await page.getByRole('button', { name: 'Stop and roll back' }).click()
    await page.getByRole('region', { name: 'Result' }).getByRole('heading', { name: 'Canceled' }).waitFor()
    expect([isOpen('first'), isOpen('second')]).toEqual([true, false])
    await openMachine()
  })

  test('applies saved versions automatically once it follows, even across a coordinator restart', async () => {
    await page.getByRole('switch', { name: /Apply new versions/ }).click()
    await page.getByRole('switch', { name: /Apply new versions/, checked: true }).waitFor()
    await publish(contextFor('third'), 3)
    await until('the machine to have version 3', () => (isOpen('third') ? true : undefined))
    await stack.coordinator.kill()
    await stack.coordinator.start()
    await publish(contextFor('fourth'), 4)
    await until('the machine to have version 4', () => (isOpen('fourth') ? true : undefined), { timeoutMs: 60_000 })
  })

  test('applies a sealed context, which the coordinator cannot read', async () => {
    await page.goto('/contexts/new')
    await page.getByLabel('Name', { exact: true }).fill('vault')
    await pasteContext(page, contextFor('fifth', PASSWORD))
    await page.getByRole('button', { name: 'Seal and save…' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByLabel('Passphrase', { exact: true }).fill(PASSPHRASE)
    await dialog.getByLabel('Confirm passphrase').fill(PASSPHRASE)
    await dialog.getByRole('button', { name: /Seal and save/ }).click()
    await page.getByRole('heading', { level: 1, name: 'vault' }).waitFor(SEALING)
    await openMachine()
    await page.getByRole('link', { name: 'Change context' }).click()
    const choose = page.getByRole('region', { name: 'Choose a context' })
    await chooseContext(page, 'vault')
    await choose.getByLabel('Passphrase', { exact: true }).fill(PASSPHRASE)
    await choose.getByRole('button', { name: 'Unseal' }).click()
    await choose.getByRole('button', { name: 'Preview changes' }).click(SEALING)
    await applyPlan()
    expect([isOpen('fourth'), isOpen('fifth')]).toEqual([false, true])
    const secrets = [
      { name: 'password', text: PASSWORD },
      { name: 'passphrase', text: PASSPHRASE },
    ]
    expect(hunt(stack.stored(), secrets), 'stored').toEqual([])
    expect(hunt(stack.recorder.transcript(), secrets), 'said').toEqual([])
  })

  test('receives parameter values privately and prompts only for new ones', async () => {
    await page.goto('/contexts/new')
    await page.getByLabel('Name', { exact: true }).fill('pool')
    await pasteContext(page, poolContext())
    await page.getByRole('button', { name: 'Save version 1' }).click()
    await page.getByRole('heading', { level: 1, name: 'pool' }).waitFor()
    await openMachine()
    await page.getByRole('link', { name: 'Change context' }).click()
    await chooseContext(page, 'pool')
    await page.getByRole('button', { name: 'Preview changes' }).click()
    const form = page.getByRole('region', { name: 'Context parameters' })
    await form.getByRole('button', { name: 'Preview changes' }).click()
    await form.getByText('A value is required.').waitFor()
    await form.getByLabel(/^pool-key/).fill(`${POOL_KEY},eve:root:x`)
    await form.getByRole('button', { name: 'Preview changes' }).click()
    await form
      .getByText(/The value of "pool-key" is not allowed/)
      .first()
      .waitFor()
    await form.getByLabel(/^pool-key/).fill(POOL_KEY)
    await form.getByLabel(/^slots/).fill('8')
    await form.getByRole('button', { name: 'Preview changes' }).click()
    await applyPlan()
    const environment = () => readFileSync(join(stack.tree.root, 'etc/cernvm/environment.conf'), 'utf8')
    expect([isOpen('pool'), isOpen('eve'), environment()]).toEqual([true, false, 'SLOTS=8\n'])
    await publish(poolContext({ site: 'text' }), 2, 'pool')
    await openMachine()
    await page.getByRole('link', { name: 'Preview update' }).click()
    await form.getByLabel(/^site/).fill('north')
    expect(await form.getByLabel(/^pool-key/).isVisible()).toBe(false)
    expect(await unlabeledControls(page)).toEqual([])
    await form.getByRole('button', { name: 'Preview changes' }).click()
    await applyPlan()
    expect(environment()).toBe('SLOTS=8\nSITE=north\n')
    const secrets = [{ name: 'value', text: POOL_KEY }]
    expect(hunt(stack.stored(), secrets), 'stored').toEqual([])
    expect(hunt(stack.recorder.transcript(), secrets), 'said').toEqual([])
  })

  test('accepts orders from a second browser once the first approves it, until its key is removed', async () => {
    const second = await stack.openPage()
    await signInOnPage(second.page, 'ann', 'a long enough password')
    await openMachine(second.page)
    await second.page.getByText('does not trust this browser yet').waitFor()
    await second.page.goto('/settings')
    const link = await second.page.getByLabel('Link', { exact: true }).textContent()
    await page.goto(link ?? '')
    await page.getByRole('button', { name: 'Authorize' }).click()
    await page.getByText('Your machines now trust this device.').waitFor()
    await second.page.getByRole('list', { name: 'Authorized clients' }).waitFor()
    await openMachine(second.page)
    await second.page.getByRole('region', { name: 'History' }).getByText('vault, version 1').first().waitFor()

    const clients = page.getByRole('list', { name: 'Authorized clients' })
    await clients.getByRole('button', { name: /^Remove/ }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Remove', exact: true }).click()
    await page.getByText('The device is removed.').waitFor()
    expect(await clients.getByRole('listitem').allInnerTexts()).toEqual([expect.stringContaining('this browser')])
    await second.page.reload()
    await second.page.getByRole('button', { name: 'Sign in', exact: true }).waitFor()
    await second.context.close()
  })

  test('shows the last apply result while offline, but no data that requires the machine', async () => {
    await openMachine()
    await page.getByRole('region', { name: 'History' }).waitFor()
    await stack.machine.stop()
    const id = new URL(page.url()).pathname.split('/').at(-1) ?? ''
    await fallSilent(stack.coordinator, { machines: [id] })
    await page.reload()
    await page.getByText('History is stored on the machine, which is offline.').waitFor()
    expect(await page.getByRole('region', { name: 'Context' }).textContent()).toMatch(
      /pool, version 2.*The machine matches its context.*Changes[1-9]/s,
    )
    const live = page.getByRole('button', { name: /Show hardware|Undo last apply/ })
    expect(await live.or(page.getByRole('region', { name: 'History' })).count()).toBe(0)
  })

  test('no page logged an error, and no key left its browser', () => {
    // Requests failed while the coordinator was down.
    expect(opened.consoleErrors.filter((complaint) => !/Failed to load resource|ERR_/.test(complaint))).toEqual([])
    expect(stack.recorder.transcript().includes('AGE-SECRET-KEY-')).toBe(false)
  })
})
