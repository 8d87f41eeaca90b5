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
import { chooseContext, navigate, pairInPage, pasteContext, signUpInPage } from '../page-actions.ts'
import { saveScreenshot } from '../screenshots.ts'
import { type Stack, startStack } from '../stack.ts'

vi.setConfig({ testTimeout: 300_000 })

/** Random per run, so any occurrence must come from this run. */
const POOL_KEY = `Pool-${randomBytes(6).toString('hex')}`

/** Each version names a different user, so the machine's accounts show which version it has. */
function contextFor(user: string): string {
  return `[amiconfig]\nplugins=cernvm\n\n[cernvm]\nusers=${user}:users:secret\n`
}

/** Prints 25 lines, the last one to standard error, and still exits 0. */
const SCRIPT = '#!/bin/sh\nseq -f "line %g." 24\nls /cvmfs/nothing\nexit 0\n'

/** A context with parameters for the values that differ between machines. */
const POOL_CONTEXT = `[parameters]
slots = integer
pool-key = secret
slots.default = 4

[cernvm]
users=pool:pool:{{parameter.pool-key}}
environment=SLOTS={{parameter.slots}}
`

describe('an owned machine, in a browser', { tags: ['chromium', 'trees'] }, () => {
  let stack: Stack
  let opened: MonitoredPage
  let page: Page
  beforeAll(async () => {
    stack = await startStack()
    opened = await stack.openPage()
    page = opened.page
    await signUpInPage(page, 'ann', 'a long enough password')
    await navigate(page, '/contexts/new')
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

  async function publish(text: string, version: number): Promise<void> {
    await navigate(page, '/contexts')
    await page.getByRole('link', { name: 'lab', exact: true }).click()
    await page.getByRole('link', { name: 'Edit', exact: true }).click()
    await pasteContext(page, text)
    await page.getByRole('button', { name: `Save version ${version}`, exact: true }).click()
    await page.getByRole('tab', { name: `Versions (${version})` }).waitFor()
  }

  async function openMachine(): Promise<void> {
    await navigate(page, '/machines')
    await page.getByRole('table', { name: 'Machines' }).getByRole('link').first().click()
    await page.getByRole('region', { name: 'Context' }).waitFor()
  }

  async function applyPlan(): Promise<void> {
    await page.getByRole('region', { name: 'Machine plan' }).waitFor()
    await page.getByRole('button', { name: 'Apply', exact: true }).click()
    const result = page.getByRole('region', { name: 'Result' })
    await result.getByRole('heading', { name: 'Applied', exact: true }).waitFor()
  }

  /** Checks the dashboard and the list, and returns to the context's page. */
  async function expectUpdateOnDashboard(): Promise<void> {
    await navigate(page, '/')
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
    await navigate(page, '/contexts')
    const context = page.getByRole('table', { name: 'Contexts' }).getByRole('row', { name: /^lab/ })
    expect(await context.getByRole('cell').nth(2).textContent()).toBe('1 machine')
    await context.getByRole('link', { name: 'lab', exact: true }).click()
  }

  test('gets its first context after the tab was lost at the plan', async () => {
    const pin = await stack.machine.pin()
    await navigate(page, '/pair')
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
    await navigate(page, '/contexts/new')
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
    await stack.coordinator.kill()
    await stack.coordinator.start()
    await publish(contextFor('third'), 3)
    await until('the machine to have version 3', () => (isOpen('third') ? true : undefined), { timeoutMs: 60_000 })
  })

  test('receives parameter values privately', async () => {
    await navigate(page, '/contexts/new')
    await page.getByLabel('Name', { exact: true }).fill('pool')
    await pasteContext(page, POOL_CONTEXT)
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
    const secrets = [{ name: 'value', text: POOL_KEY }]
    expect(hunt(stack.stored(), secrets), 'stored').toEqual([])
    expect(hunt(stack.recorder.transcript(), secrets), 'said').toEqual([])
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
      /pool, version 1.*The machine matches its context.*Changes[1-9]/s,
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
