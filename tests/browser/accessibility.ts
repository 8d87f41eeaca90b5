import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import type { Page } from 'playwright-core'

const CONTROLS = ['textbox', 'searchbox', 'button', 'link', 'combobox', 'checkbox', 'radio', 'switch', 'slider', 'tab']

/**
 * Controls that a person with a screen reader could not tell apart: those that have no name in the accessibility tree
 * of the browser's page. A smoke test, not a certificate.
 *
 * @returns the line of each one in the tree
 */
export async function namelessControls(page: Page): Promise<readonly string[]> {
  const tree = await page.locator('body').ariaSnapshot()
  // A line is `- role "name" [state]: text`; one without a name has a colon, a state or nothing behind the role.
  const nameless = new RegExp(`^\\s*- (${CONTROLS.join('|')})(?=:|$| \\[)`)
  return tree.split('\n').filter((line) => nameless.test(line))
}

const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js')

/** What axe-core found, as far as it is shown. */
interface Violation {
  readonly id: string
  readonly impact: string
  readonly nodes: readonly { readonly html: string }[]
}

/**
 * Rules of WCAG 2.2 A and AA; those among them that look at colors; and the one that the name of a control contains its text,
 * which axe-core runs only when asked.
 */
const RULES = {
  all: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'],
  colors: { type: 'rule', values: ['color-contrast', 'link-in-text-block'] },
  labels: { type: 'rule', values: ['label-content-name-mismatch'] },
} as const

/** What keeps people out of the page as it is now (WCAG 2.2 A and AA), each with the parts it concerns. */
export async function findBarriers(page: Page, rules: keyof typeof RULES = 'all'): Promise<readonly string[]> {
  if (!(await page.evaluate<boolean>('"axe" in globalThis'))) await page.evaluate(await readFile(AXE, 'utf8'))
  // Details of what is right take a fifth of its time.
  const options = JSON.stringify({ runOnly: RULES[rules], resultTypes: ['violations'] })
  const violations = await page.evaluate<readonly Violation[]>(`axe.run(${options}).then((found) => found.violations)`)
  return violations.map(({ id, impact, nodes }) => `${impact} ${id}: ${nodes.map(({ html }) => html).join(' ')}`)
}

/** Two frames for those who are told that the window has changed, then until all that changes slowly has done so. */
export const SETTLED = `new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))).then(() =>
  Promise.allSettled(document.getAnimations().flatMap((one) => (one instanceof CSSTransition ? [one.finished] : []))))`

/**
 * The same in both color schemes and for windows of some widths, and whether all of the page fits into each. The page is not
 * loaded anew: it follows, as it does when a person turns a phone or evening comes.
 *
 * @returns barriers by look, of those looks that have any
 */
export async function findBarriersInEachLook(
  page: Page,
  widths: readonly number[] = [1280],
): Promise<Readonly<Record<string, readonly string[]>>> {
  const found: Record<string, readonly string[]> = {}
  for (const width of widths) {
    await page.setViewportSize({ width, height: 900 })
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme })
      await page.locator(`html[data-mantine-color-scheme=${colorScheme}]`).waitFor()
      await page.evaluate(SETTLED)
      const barriers = await findBarriers(page, colorScheme === 'light' ? 'all' : 'colors')
      const needed = await page.evaluate<number>('document.documentElement.scrollWidth')
      const all = needed > width ? [...barriers, `it is ${needed} pixels wide`] : barriers
      if (all.length > 0) found[`${colorScheme}, ${width} pixels`] = all
    }
  }
  return found
}
