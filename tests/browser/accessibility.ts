import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import type { Page } from 'playwright-core'

const CONTROLS = ['textbox', 'searchbox', 'button', 'link', 'combobox', 'checkbox', 'radio', 'switch', 'slider', 'tab']

/**
 * Finds controls that have no accessible name. This is a smoke test, not a full audit.
 *
 * @returns each control's line in the accessibility tree
 */
export async function unlabeledControls(page: Page): Promise<readonly string[]> {
  const tree = await page.locator('body').ariaSnapshot()
  // Lines have the form `- role "name" [state]: text`. Without a name, the role is followed by a colon, a state or
  // nothing.
  const nameless = new RegExp(`^\\s*- (${CONTROLS.join('|')})(?=:|$| \\[)`)
  return tree.split('\n').filter((line) => nameless.test(line))
}

const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js')

/** The fields of an axe-core violation that are reported. */
interface Violation {
  readonly id: string
  readonly impact: string
  readonly nodes: readonly { readonly html: string }[]
}

/**
 * Rule sets: all of WCAG 2.2 A and AA, only the color rules, and the opt-in rule that a control's name contains its
 * visible text.
 */
const RULES = {
  all: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'],
  colors: { type: 'rule', values: ['color-contrast', 'link-in-text-block'] },
  labels: { type: 'rule', values: ['label-content-name-mismatch'] },
} as const

/** Returns the page's current WCAG 2.2 A and AA violations, each with the affected elements. */
export async function findViolations(page: Page, rules: keyof typeof RULES = 'all'): Promise<readonly string[]> {
  if (!(await page.evaluate<boolean>('"axe" in globalThis'))) await page.evaluate(await readFile(AXE, 'utf8'))
  // Skipping the details of passed checks saves a fifth of the time.
  const options = JSON.stringify({ runOnly: RULES[rules], resultTypes: ['violations'] })
  const violations = await page.evaluate<readonly Violation[]>(`axe.run(${options}).then((found) => found.violations)`)
  return violations.map(({ id, impact, nodes }) => `${impact} ${id}: ${nodes.map(({ html }) => html).join(' ')}`)
}

/** Script that waits two frames for resize handlers, then for all CSS transitions to finish. */
export const SETTLED = `new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))).then(() =>
  Promise.allSettled(document.getAnimations().flatMap((one) => (one instanceof CSSTransition ? [one.finished] : []))))`

/**
 * Checks for violations and horizontal overflow in both color schemes at each width. The page is not reloaded, so it
 * must adapt live.
 *
 * @returns the violations of each combination that has any
 */
export async function findViolationsInEachLayout(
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
      const barriers = await findViolations(page, colorScheme === 'light' ? 'all' : 'colors')
      const needed = await page.evaluate<number>('document.documentElement.scrollWidth')
      const all = needed > width ? [...barriers, `it is ${needed} pixels wide`] : barriers
      if (all.length > 0) found[`${colorScheme}, ${width} pixels`] = all
    }
  }
  return found
}
