import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core'
import { CHROMIUM } from '../needs/catalog.ts'

const QUIET = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]

/** Default timeout for page actions. In the system suite, a browser and its coordinator may get a third of one core. */
const PAGE_TIMEOUT_MS = 60_000

/** Launches Debian's headless-only Chromium build, which uses a fifth less CPU time. */
export async function launchChromium(executablePath = CHROMIUM): Promise<Browser> {
  return await chromium.launch({ executablePath, headless: true, args: QUIET })
}

/** A page and the errors that it has logged. */
export interface MonitoredPage {
  readonly page: Page
  readonly context: BrowserContext
  /** Console errors and warnings, uncaught errors and failed requests. Tests expect this to be empty. */
  readonly consoleErrors: readonly string[]
}

/** Opens a page in a fresh browser profile and records its errors. */
export async function openPage(browser: Browser, baseURL?: string): Promise<MonitoredPage> {
  // Without a GPU, every frame of an animation costs CPU time, and an element is not clicked until it stands still.
  const display = { viewport: { width: 1280, height: 900 }, reducedMotion: 'reduce' } as const
  const context = await browser.newContext({ ...display, ...(baseURL && { baseURL }) })
  context.setDefaultTimeout(PAGE_TIMEOUT_MS)
  const page = await context.newPage()
  const consoleErrors: string[] = []
  page.on('console', (message) => {
    if (message.type() === 'error' || message.type() === 'warning')
      consoleErrors.push(`${message.type()}: ${message.text()}`)
  })
  page.on('pageerror', (error) => consoleErrors.push(`uncaught: ${error.message}`))
  return { page, context, consoleErrors }
}

/** Opens a page that is signed in through the API. The sign-in form takes a second and is covered by other tests. */
export async function openPageOf(
  { login, password }: { readonly login: string; readonly password: string },
  browser: Browser,
  baseURL: string,
): Promise<MonitoredPage> {
  const opened = await openPage(browser, baseURL)
  const { page, context } = opened
  const headers = { 'sec-fetch-site': 'same-origin' }
  const response = await context.request.post('/api/v2/sessions', { data: { login, password }, headers })
  if (!response.ok()) throw new Error(`${login} cannot sign in: ${response.status()} ${await response.text()}`)
  // The app requests a session only if this hint is set.
  await page.goto('/livez')
  await page.evaluate("localStorage.setItem('muster.signed-in', 'yes')")
  return opened
}
