import type { Browser, Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readLibrary } from '../../library.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPage } from '../chromium.ts'
import { showEditorView, signUpInPage } from '../page-actions.ts'

describe('a new user with an empty account', { tags: ['chromium', 'slow'] }, () => {
  let coordinator: Coordinator
  let browser: Browser
  let page: Page
  /** Contexts of the account by name, with their latest texts. */
  const stored = async (): Promise<ReadonlyMap<string, string>> => {
    const get = async (path: string) => (await page.context().request.get(`/api/v2/${path}`)).json()
    const { items } = await get('contexts')
    const found = new Map<string, string>()
    for (const { id, name } of items) found.set(name, (await get(`contexts/${id}/versions/1`)).body)
    return found
  }
  beforeAll(async () => {
    coordinator = await startCoordinator()
    browser = await launchChromium()
    const opened = await openPage(browser, coordinator.url)
    page = opened.page
    await signUpInPage(page, 'ann', 'unrelated words here')
  })
  afterAll(async () => {
    await browser?.close()
    await coordinator?.stop()
  })

  test('starts from a context that comes with Muster', async () => {
    await page.goto('/contexts/new')
    await page.getByRole('button', { name: 'A template…' }).click()
    await page.getByRole('button', { name: /^Cache for CernVM-FS/ }).click()
    expect(await page.getByLabel('Name', { exact: true }).inputValue()).toBe('squid-cache')
    await expectFocusOn(page.getByRole('textbox', { name: 'Context text' }))
    await page.getByRole('button', { name: 'Save version 1' }).click()
    await page.getByRole('heading', { level: 1, name: 'squid-cache' }).waitFor()
    expect(await stored()).toEqual(new Map([['squid-cache', readLibrary('squid-cache')]]))
  })

  test('sees a hint instead of an empty tab when there is no agent release to install', async () => {
    const context = page.url()
    await page.getByRole('link', { name: 'Machines', exact: true }).click()
    await page.getByRole('button', { name: /Boot a stock image/ }).click()
    const line = page.getByText('This coordinator has no agent to install yet')
    expect(await line.textContent()).toContain('npm run release')
    await expectHelp(line.getByRole('link'), '/help/guides/machines/bootstrap.html')
    // Navigate within the app, which already knows that there is no release.
    await page.goBack()
    await page.waitForURL(context)
    await page.getByRole('tab', { name: 'Text' }).waitFor()
    expect(await page.getByRole('tab', { name: 'Boot a machine' }).count()).toBe(0)
  })

  test('finds help for PINs, contexts and clusters, and in the account menu', async () => {
    const links = [
      ['/pair', 'pairing', '/help/guides/machines/pairing.html'],
      ['/contexts', 'contexts', '/help/reference/contexts.html'],
      ['/clusters', 'clusters', '/help/guides/clusters/deploying.html'],
    ] as const
    for (const [path, about, document] of links) {
      await page.goto(path)
      await expectHelp(page.getByRole('link', { name: `Learn more about ${about}` }), document)
    }
    await page.getByRole('button', { name: 'Account ann' }).click()
    expect(await expectHelp(page.getByRole('menuitem', { name: 'Help' }), '/help/')).toContain('href="/docs"')
  })

  test('is taken to the field that prevents a context from being saved', async () => {
    await page.goto('/contexts/new')
    const name = page.getByLabel('Name', { exact: true })
    const save = page.getByRole('button', { name: 'Save version 1' })
    await save.press('Enter')
    await expectFocusOn(name)
    await name.fill('squid-cache')
    await save.press('Enter')
    await expectFocusOn(page.getByRole('textbox', { name: 'Context text' }))
    await page.keyboard.insertText('[cernvm]')
    await save.press('Enter')
    await page.getByText('This name is taken').waitFor()
    await expectFocusOn(name)
    await page.getByRole('textbox', { name: 'Context text' }).press('Control+A')
    await page.keyboard.press('Delete')
    await name.clear()
  })

  test('creates a context with parameters from an abstract CernVM Online context', async () => {
    await page.goto('/contexts/new')
    const html = 'Experiment <select name="values[general][organisation]"><option value="ALICE"></select>'
    const old = JSON.stringify({ values: { name: 'school' }, abstract: { html_body: html } })
    const file = { name: 'school.json', mimeType: 'application/json', buffer: Buffer.from(old) }
    await page.locator('input[type=file]').setInputFiles(file)
    await page.getByText('Imported a CernVM Online abstract context').waitFor()
    const editor = page.getByRole('textbox', { name: 'Context text' })
    await editor.getByText('organisations={{parameter.').waitFor()
  })

  test.each([
    ['/contexts/new', 'Context text', '# Zürich\n[cernvm]\norganisations=ALICE\n'],
    ['/clusters/new', 'Definition', '# Zürich\nname: lab\n'],
  ])('uploads a file to %s, however it was saved', async (path, editor, text) => {
    const upload = async (buffer: Buffer) => {
      // A draft would take the place of the starting points.
      await page.evaluate('sessionStorage.clear()')
      await page.goto(path)
      await page.locator('input[type=file]').setInputFiles({ name: 'lab.txt', mimeType: 'text/plain', buffer })
    }
    const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`
    for (const buffer of [
      Buffer.from(windows),
      Buffer.from(windows, 'utf16le'),
      Buffer.from(text.replaceAll('\n', '\r')),
    ]) {
      await upload(buffer)
      if (editor === 'Definition') await showEditorView(page, 'YAML')
      const lines = page.getByRole('textbox', { name: editor }).locator('.cm-line')
      await expect.poll(() => lines.allTextContents()).toEqual(text.split('\n'))
    }
    await upload(Buffer.from(text, 'latin1'))
    await page.getByRole('alert').getByText('is not UTF-8: line 1').waitFor()
  })

  test('starts from a cluster, which needs no contexts of her own', async () => {
    await page.goto('/clusters/new')
    expect(await findViolations(page)).toEqual([])
    await page.getByRole('button', { name: /^slurm-lhc/ }).click()
    await page.getByRole('button', { name: 'Save without launching' }).click()
    await page.getByRole('heading', { level: 1, name: 'slurm-lhc' }).waitFor()
    expect([...(await stored()).keys()]).not.toContain('slurm-lhc-worker')
  })
})

async function expectFocusOn(element: Locator): Promise<void> {
  await element.and(element.page().locator(':focus')).waitFor()
}

/** Asserts that a link points to this help page and that the coordinator serves it. @returns its HTML */
async function expectHelp(link: Locator, path: string): Promise<string> {
  expect(await link.getAttribute('href')).toBe(path)
  const html = await (await link.page().request.get(path)).text()
  // An unknown path may return the app itself.
  expect(html, path).toContain('<nav aria-label="Documents">')
  return html
}
