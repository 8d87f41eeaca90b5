import type { Locator, Page } from 'playwright-core'
import { expect } from 'vitest'

/**
 * Opens a path inside the running app, which costs a fraction of loading it again. The way leads over a page that does not
 * exist, so that nothing of the previous page is left to be mistaken for the next.
 */
export async function navigate(page: Page, path: string): Promise<void> {
  const notFound = page.getByRole('heading', { name: 'Page not found' })
  await page.getByRole('heading', { level: 1 }).waitFor()
  await page.evaluate("history.pushState(history.state, '', '/nowhere')")
  await notFound.waitFor()
  await page.evaluate(`history.pushState(history.state, '', ${JSON.stringify(path)})`)
  await notFound.waitFor({ state: 'detached' })
}

/** Replaces the editor's text by pasting from the clipboard, as a user would. */
export async function pasteContext(page: Page, text: string): Promise<void> {
  await pasteInto(page, 'Context text', text)
}

/** Does the same in the YAML view of a cluster's definition. */
export async function pasteDefinition(page: Page, text: string): Promise<void> {
  await pasteInto(page, 'Definition', text)
}

/** Reads the YAML view through the clipboard, because the editor renders only its visible lines. */
export async function copyDefinition(page: Page): Promise<string> {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await page.getByRole('textbox', { name: 'Definition' }).press('Control+A')
  await page.keyboard.press('Control+C')
  return await page.evaluate<string>('navigator.clipboard.readText()')
}

async function pasteInto(page: Page, name: string, text: string): Promise<void> {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`)
  const editor = page.getByRole('textbox', { name })
  await editor.click()
  await page.keyboard.press('Control+A')
  await page.keyboard.press('Control+V')
}

/** Selects a context for a machine by typing the start of its name, as a user would. */
export async function chooseContext(page: Page, name: string): Promise<void> {
  const choose = page.getByRole('region', { name: 'Choose a context' })
  await choose.getByRole('combobox', { name: 'Context' }).fill(name.slice(0, 3))
  // The user's own contexts are listed before market contexts with similar names.
  await page.getByRole('option', { name }).first().click()
}

/** Switches the editor of a cluster's definition to one of its two views. */
export async function showEditorView(page: Page, view: 'Form' | 'YAML'): Promise<void> {
  await page.getByRole('radiogroup', { name: 'Editor view' }).getByText(view).click()
}

/** Creates a cluster from YAML, without deploying it. */
export async function saveClusterInPage(page: Page, definition: string): Promise<void> {
  await page.goto('/clusters/new')
  await showEditorView(page, 'YAML')
  await pasteDefinition(page, definition)
  await page.getByRole('button', { name: 'Save without launching' }).click()
}

/** Signs up through the form and waits for the next page. */
export async function signUpInPage(page: Page, login: string, password: string): Promise<void> {
  await page.goto('/signup')
  await page.getByLabel('Username', { exact: true }).fill(login)
  await page.getByLabel('Password', { exact: true }).fill(password)
  await page.getByRole('button', { name: 'Create account' }).click()
  await page.waitForURL((url) => !url.pathname.startsWith('/signup'))
}

export async function signInOnPage(page: Page, login: string, password: string): Promise<void> {
  await page.goto('/signin')
  await page.getByLabel('Username', { exact: true }).fill(login)
  await page.getByLabel('Password', { exact: true }).fill(password)
  await page.getByRole('button', { name: 'Sign in', exact: true }).click()
  await page.waitForURL((url) => !url.pathname.startsWith('/signin'))
}

/** Signs in at the test identity provider. */
export async function passProvider(page: Page, login: string): Promise<void> {
  await page.waitForURL((url) => url.hostname === 'localhost')
  await page.getByLabel('Name').fill(login)
  await page.getByLabel('Password').fill('any')
  await page.getByRole('button', { name: 'Sign in' }).click()
}

/** Enters a machine's PIN on the pairing page and confirms the machine. */
export async function pairInPage(page: Page, pin: string): Promise<void> {
  await page.getByLabel('PIN').fill(pin)
  await page.getByRole('button', { name: 'Find machine' }).click()
  await page.getByRole('button', { name: 'Yes, this is my machine' }).click()
  await page.getByRole('region', { name: 'Choose a context' }).waitFor()
}

/** Fails unless the whole element is inside the viewport, without scrolling. */
export async function expectInView(element: Locator): Promise<void> {
  await element.waitFor()
  const box = await element.boundingBox()
  const height = element.page().viewportSize()?.height ?? 0
  expect(box !== null && box.y >= 0 && box.y + box.height <= height, `${element} is in view`).toBe(true)
}

/**
 * Records every item that appears in a list. It runs inside the page, because a step can finish faster than the test
 * can poll.
 *
 * @returns a function that returns the items seen so far
 */
export async function watchList(page: Page, label: string): Promise<() => Promise<readonly string[]>> {
  const items = JSON.stringify(`[aria-label="${label}"] li`)
  // The script is a string, because the tests are compiled without DOM types.
  await page.evaluate(`{
    const seen = (globalThis.seenByTest = new Set())
    const look = () => document.querySelectorAll(${items}).forEach((item) => seen.add(item.textContent))
    new MutationObserver(look).observe(document.body, { subtree: true, childList: true, characterData: true })
  }`)
  return async () => await page.evaluate<string[]>('[...globalThis.seenByTest]')
}

/** Maximum number of Tab presses. No page has this many controls. */
const MAX_TABS = 150

/** Focuses an element using only the Tab key. */
export async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor()
  const focused = target.and(page.locator(':focus'))
  for (let pressed = 0; pressed <= MAX_TABS; pressed += 1) {
    if ((await focused.count()) > 0) return
    await page.keyboard.press('Tab')
  }
  throw new Error(`Tab does not lead to ${target}`)
}

/** Activates a button or link with the keyboard. */
export async function pressOn(page: Page, target: Locator): Promise<void> {
  await tabTo(page, target)
  await page.keyboard.press('Enter')
}

/** Types into a field using only the keyboard. */
export async function typeInto(page: Page, field: Locator, text: string): Promise<void> {
  await tabTo(page, field)
  await page.keyboard.insertText(text)
}

/** Closes the tab as a user would, and stays if the browser warns. */
export async function tryToClose(page: Page): Promise<'warned' | 'closed'> {
  const outcome = new Promise<'warned' | 'closed'>((resolve) => {
    page.once('dialog', (dialog) => resolve(dialog.dismiss().then(() => 'warned' as const)))
    page.once('close', () => resolve('closed'))
  })
  await page.close({ runBeforeUnload: true })
  return await outcome
}
