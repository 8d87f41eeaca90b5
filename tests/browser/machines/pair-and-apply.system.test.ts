import { randomBytes } from 'node:crypto'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { verifiesPassword } from '../../public-contexts/inspect-tree.ts'
import { withWrongSecret } from '../../running/claim.ts'
import { hunt, huntPin } from '../../secrets/secret-hunt.ts'
import { readAccount } from '../../trees/accounts.ts'
import { unlabeledControls } from '../accessibility.ts'
import type { MonitoredPage } from '../chromium.ts'
import { chooseContext, expectInView, navigate, pasteContext, signUpInPage, watchList } from '../page-actions.ts'
import { saveScreenshot } from '../screenshots.ts'
import { type Stack, startStack } from '../stack.ts'

/** Programs start sequentially, and the test host may be busy. */
vi.setConfig({ testTimeout: 180_000 })

/** Sealing and opening take two seconds of CPU time, and the CPU may be busy. */
const SEALING = { timeout: 150_000 }

const atlas = `#!/bin/bash
# ATLAS desktop
#
# A graphical desktop for our group's analyses.

cat > /etc/profile.d/atlas.sh <<'EOF'
alias setupATLAS='. $ATLAS_LOCAL_ROOT_BASE/user/atlasLocalSetup.sh -c el9'
EOF
exit 0

[amiconfig]
plugins=cvmfs cernvm disablesshpasswdauth

[cvmfs]
repositories=atlas,atlas-condb,sft,grid

[cernvm]
organisations=ATLAS
environment=ATLAS_LOCAL_ROOT_BASE=/cvmfs/atlas.cern.ch/repo/ATLASLocalRootBase
users=atlas:atlas:
edition=Desktop
auto_login=on
`
const MISTAKE = atlas.replace('repositories=', 'repositores=')
const MISTAKE_LINE = MISTAKE.slice(0, MISTAKE.indexOf('repositores=')).split('\n').length

/** Random per run, so any occurrence must come from this run. */
const PASSPHRASE = `orchid ${randomBytes(6).toString('hex')} lantern`
const SEALED_PASSWORD = `Sealed-${randomBytes(6).toString('hex')}`
const ACCOUNT_PASSWORD = `account ${randomBytes(6).toString('hex')}`
const sealedText = atlas.replace('users=atlas:atlas:', `users=atlas:atlas:${SEALED_PASSWORD}`)

/** Appears in the unsealed versions 1 and 2. The scan must find it, which proves that it searches the right data. */
const PLAIN_MARKER = 'atlasLocalSetup.sh'

describe('from a fresh account to a configured machine, in a browser', { tags: ['chromium', 'trees'] }, () => {
  let stack: Stack
  let opened: MonitoredPage
  let page: Page
  let pin = ''
  beforeAll(async () => {
    stack = await startStack()
    opened = await stack.openPage()
    page = opened.page
  })
  afterAll(() => stack?.stop())

  test('a person signs up', async () => {
    await signUpInPage(page, 'ann', ACCOUNT_PASSWORD)
    await page.getByRole('heading', { level: 1 }).waitFor()
    expect(await unlabeledControls(page)).toEqual([])
  })

  test('pastes a context and sees the mistake in it flagged at its line', async () => {
    await navigate(page, '/contexts/new')
    await page.getByLabel('Name', { exact: true }).fill('atlas')
    await pasteContext(page, MISTAKE)
    const problems = page.getByRole('list', { name: 'Problems' })
    const flagged = problems.getByRole('button').filter({ hasText: `line ${MISTAKE_LINE}:` })
    await flagged.waitFor()
    expect(await flagged.textContent()).toMatch(/repositores[\s\S]*repositories/)
    await flagged.click()
    const activeLine = page.locator('.cm-lineNumbers .cm-activeLineGutter')
    await activeLine.getByText(String(MISTAKE_LINE), { exact: true }).waitFor()
    expect(await unlabeledControls(page)).toEqual([])
    await saveScreenshot(page, 'editor')
    await page.getByRole('button', { name: 'Save version 1' }).click()
    await page.getByRole('heading', { level: 1, name: 'atlas' }).waitFor()
  })

  test('fixes it and saves version 2', async () => {
    await page.getByRole('link', { name: 'Edit', exact: true }).click()
    await pasteContext(page, atlas)
    await page.getByRole('list', { name: 'Problems' }).getByText('repositores').waitFor({ state: 'detached' })
    await expectInView(page.getByRole('button', { name: 'Save version 2' }))
    await page.reload()
    await page.getByText('Your unsaved changes were restored.').waitFor()
    await page.getByRole('textbox', { name: 'Context text' }).click()
    await page.keyboard.press('Control+S')
    await page.getByRole('tab', { name: 'Versions (2)' }).waitFor()
  })

  test('seals version 3 with a passphrase, and no draft of it stays in the browser', async () => {
    await page.getByRole('link', { name: 'Edit', exact: true }).click()
    await pasteContext(page, sealedText)
    await page.getByRole('button', { name: 'Seal and save…' }).click()
    expect(await page.evaluate('JSON.stringify(sessionStorage)')).not.toContain(SEALED_PASSWORD)
    const dialog = page.getByRole('dialog')
    await dialog.getByLabel('Passphrase', { exact: true }).fill(PASSPHRASE)
    await dialog.getByLabel('Confirm passphrase').fill(PASSPHRASE)
    expect(await unlabeledControls(page)).toEqual([])
    await dialog.getByRole('button', { name: 'Seal and save version 3' }).click()
    await page.getByRole('tab', { name: 'Versions (3)' }).waitFor(SEALING)
  })

  test('mistypes a PIN, and the errors clear on the next keystroke', async () => {
    pin = await stack.machine.pin()
    // Reloading discards what the editor had opened, so the version must be unsealed again.
    await page.goto('/pair')
    const field = page.getByLabel('PIN')
    await field.fill(withWrongSecret(pin))
    await page.getByRole('button', { name: 'Find machine' }).click()
    await page.getByRole('button', { name: 'Yes, this is my machine' }).click()
    const complaint = page.getByRole('alert').filter({ hasText: 'Wrong PIN' })
    await complaint.waitFor()
    await field.press('Control+A')
    await field.press('2')
    await complaint.waitFor({ state: 'detached' })
    await page.getByText('PINs never contain “2”').waitFor()
    await field.press('B')
    await page.getByText('PINs never contain').waitFor({ state: 'detached' })
  })

  test('types the PIN of the console and recognizes the machine', async () => {
    await page.getByLabel('PIN').fill(pin.toLowerCase().replace('-', ' '))
    expect(await unlabeledControls(page)).toEqual([])
    await page.getByRole('button', { name: 'Find machine' }).click()
    const card = page.getByRole('region', { name: 'The machine' })
    await card.getByText('Only continue if this is your machine').waitFor()
    await saveScreenshot(page, 'pair')
    await card.getByRole('button', { name: 'Yes, this is my machine' }).click()
  })

  test('unseals the version and reads the plan of the machine, which shows no password', async () => {
    const choose = page.getByRole('region', { name: 'Choose a context' })
    // A user without contexts can also find one here.
    await choose.getByRole('combobox', { name: 'Context' }).fill('notebooks')
    await page.getByRole('option', { name: /muster\/jupyterlab\b/ }).waitFor()
    await chooseContext(page, 'atlas')
    await choose.getByLabel('Passphrase', { exact: true }).fill('not the passphrase')
    await choose.getByRole('button', { name: 'Unseal' }).click()
    await choose
      .getByRole('alert')
      .filter({ hasText: /passphrase/i })
      .first()
      .waitFor(SEALING)
    await choose.getByLabel('Passphrase', { exact: true }).fill(PASSPHRASE)
    await choose.getByRole('button', { name: 'Unseal' }).click()
    await page.getByRole('button', { name: 'Preview changes' }).click(SEALING)
    const plan = page.getByRole('region', { name: 'Machine plan' })
    await plan.getByText(/changes on/).waitFor()
    expect(await plan.textContent()).toContain('/etc/cernvm/site.conf')
    expect(await plan.textContent()).not.toContain(SEALED_PASSWORD)
    // The console shows no verification phrase, so the user is not prompted to compare one.
    expect(await page.textContent('main')).not.toMatch(/\bphrase/i)
  })

  test('reads the script that runs as root before starting it, without scrolling', async () => {
    const programs = page.getByRole('region', { name: 'Scripts and commands' })
    await expectInView(programs.getByText(/^script of \d+ lines/))
    await expectInView(page.getByRole('button', { name: 'Apply', exact: true }))
    const script = programs.getByRole('listitem').filter({ hasText: /script of/ })
    await script.getByRole('button', { name: 'Show source' }).click()
    await programs.getByText(PLAIN_MARKER).waitFor()
  })

  test('watches the steps until the machine matches the context', async () => {
    const stepsSeen = await watchList(page, 'Changes made')
    const planned = await page.getByRole('heading', { name: /^\d+ changes on/ }).textContent()
    await page.getByRole('button', { name: 'Apply', exact: true }).click()
    await page.getByRole('region', { name: 'Result' }).getByRole('heading', { name: 'Applied', exact: true }).waitFor()
    // Progress arrives in batches, so timing decides which steps the page shows.
    expect((await stepsSeen()).join('\n')).toMatch(/^[a-z]+ .+ \(in progress\)/m)
    // The count covers only changes, not the steps that the machine merely checked.
    const result = await page.getByRole('region', { name: 'Result' }).textContent()
    expect(result?.match(/(\d+) changes, /)?.[1]).toBe(planned?.split(' ')[0])
    expect(result).not.toMatch(/Applied \d+\/\d+/)
    const account = readAccount(stack.tree.root, 'atlas')
    expect(verifiesPassword(SEALED_PASSWORD, account?.shadow ?? '')).toBe(true)
    expect(await page.textContent('main')).not.toContain(SEALED_PASSWORD)
  })

  test('finds the machine listed with the context and its version', async () => {
    await navigate(page, '/machines')
    const row = page.getByRole('table', { name: 'Machines' }).getByRole('row').filter({ hasText: 'atlas, version 3' })
    await row.waitFor()
    expect(await unlabeledControls(page)).toEqual([])
  })

  test('signs out, and in again with the keyboard alone', async () => {
    const { page: fresh, context, consoleErrors } = await stack.openPage()
    await fresh.goto('/signin')
    await fresh.getByLabel('Username', { exact: true }).waitFor()
    await fresh.keyboard.type('ann')
    await fresh.keyboard.press('Tab')
    await fresh.keyboard.type(ACCOUNT_PASSWORD)
    await fresh.keyboard.press('Enter')
    await fresh.waitForURL((url) => !url.pathname.startsWith('/signin'))
    expect(consoleErrors).toEqual([])
    await context.close()
  })

  test('no page has logged an error', () => {
    expect(opened.consoleErrors).toEqual([])
  })

  test("the coordinator's storage and traffic contain no PIN, passphrase or sealed password", () => {
    const secrets = [
      { name: 'passphrase', text: PASSPHRASE },
      { name: 'password of the sealed context', text: SEALED_PASSWORD },
    ]
    for (const [location, bytes] of [
      ['stored', stack.stored()],
      ['said', stack.recorder.transcript()],
    ] as const) {
      expect(bytes.includes(PLAIN_MARKER), `${location}: the search looks where contexts are`).toBe(true)
      expect(hunt(bytes, secrets), location).toEqual([])
      expect(huntPin(bytes, pin), location).toEqual([])
    }
    // The first half of the PIN is transmitted, so the scan must find it. This proves that it would find the second
    // half too.
    expect(huntPin(stack.recorder.transcript(), `${pin.slice(5)}-${pin.slice(0, 4)}`)).not.toEqual([])
    expect(hunt(stack.stored(), [{ name: 'password of the account', text: ACCOUNT_PASSWORD }])).toEqual([])
  })
})
