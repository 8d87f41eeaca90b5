import type { Locator, Page } from 'playwright-core'
import { expect } from 'vitest'

/** Puts a text into the editor as people do: through the clipboard, in place of what is there. */
export async function pasteContext(page: Page, text: string): Promise<void> {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`)
  const editor = page.getByRole('textbox', { name: 'Context text' })
  await editor.click()
  await page.keyboard.press('Control+A')
  await page.keyboard.press('Control+V')
}

/** Chooses a context for a machine as people do: by the beginning of its name. */
export async function chooseContext(page: Page, name: string): Promise<void> {
  const choose = page.getByRole('region', { name: 'Choose a context' })
  await choose.getByRole('combobox', { name: 'Context' }).fill(name.slice(0, 3))
  // Own ones come first, those of the market with such names after them.
  await page.getByRole('option', { name }).first().click()
}

/** Fills the form of a new account and waits for the first page behind it. */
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

/** Fills in the form of an identity provider. */
export async function passProvider(page: Page, login: string): Promise<void> {
  await page.waitForURL((url) => url.hostname === 'localhost')
  await page.getByLabel('Name').fill(login)
  await page.getByLabel('Password').fill('any')
  await page.getByRole('button', { name: 'Sign in' }).click()
}

/** Types the PIN of a machine on the page for it, and says that it is the right one. */
export async function pairInPage(page: Page, pin: string): Promise<void> {
  await page.getByLabel('PIN').fill(pin)
  await page.getByRole('button', { name: 'Find machine' }).click()
  await page.getByRole('button', { name: 'Yes, this is my machine' }).click()
  await page.getByRole('region', { name: 'Choose a context' }).waitFor()
}

/** Fails unless all of the element is inside the window as it is scrolled now. */
export async function expectInView(element: Locator): Promise<void> {
  await element.waitFor()
  const box = await element.boundingBox()
  const height = element.page().viewportSize()?.height ?? 0
  expect(box !== null && box.y >= 0 && box.y + box.height <= height, `${element} is in view`).toBe(true)
}

/**
 * Writes down each line that appears in a list while a page goes on by itself; ask for them afterwards. A step may be
 * done faster than a test can look, so it is the page that looks.
 *
 * @returns a function that gives the lines seen so far
 */
export async function watchList(page: Page, label: string): Promise<() => Promise<readonly string[]>> {
  const items = JSON.stringify(`[aria-label="${label}"] li`)
  // Plain text, since these lines run in the page, whose globals the rest of the tests must not know.
  await page.evaluate(`{
    const seen = (globalThis.seenByTest = new Set())
    const look = () => document.querySelectorAll(${items}).forEach((item) => seen.add(item.textContent))
    new MutationObserver(look).observe(document.body, { subtree: true, childList: true, characterData: true })
  }`)
  return async () => await page.evaluate<string[]>('[...globalThis.seenByTest]')
}

/** More controls than any page has. */
const MOST_TABS = 150

/** Goes to an element with the Tab key alone. */
export async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor()
  const focused = target.and(page.locator(':focus'))
  for (let pressed = 0; pressed <= MOST_TABS; pressed += 1) {
    if ((await focused.count()) > 0) return
    await page.keyboard.press('Tab')
  }
  throw new Error(`Tab does not lead to ${target}`)
}

/** Uses a button or link without a mouse. */
export async function pressOn(page: Page, target: Locator): Promise<void> {
  await tabTo(page, target)
  await page.keyboard.press('Enter')
}

/** Writes into a field without a mouse. */
export async function typeInto(page: Page, field: Locator, text: string): Promise<void> {
  await tabTo(page, field)
  await page.keyboard.insertText(text)
}
