import { join } from 'node:path'
import type { Page } from 'playwright-core'

/** What the crawler must know about the pages and their user. */
export interface CrawlOptions {
  /** The paths to start from. Every other page is found through links. */
  readonly paths: readonly string[]
  /** Returns what to enter into a field, or undefined to leave it. Any text selects a checkbox. */
  valueFor(label: string, value: string): string | undefined
  /** Matches the parts of names that do not make controls distinct, such as the cloud in a worker's name. */
  readonly alike: RegExp
  /** Patterns for the ids of controls that destroy something. These are activated last, in this order. */
  readonly destructive: readonly RegExp[]
  /** Matches the paths whose controls are left out, because another crawl covers them. */
  readonly skipped?: RegExp
  /** Signs in again after a control has ended the session. */
  signIn(): Promise<void>
  /** Whatever is left after this long counts as a problem. */
  readonly timeoutMs: number
}

/** The outcome of a crawl. A control's id is `PAGE > DIALOG > NAME`, with `*` for ids and `N` for numbers. */
export interface CrawlReport {
  readonly activated: readonly string[]
  /** Controls that were gone when their turn came, because another had changed the state. */
  readonly vanished: readonly string[]
  /** Each as `LAST ACTION: what happened`. */
  readonly problems: readonly string[]
}

interface Control {
  readonly selector: string
  readonly name: string
  /** Whether it is the same on every page, like those of the header. */
  readonly isShared: boolean
  readonly isSubmit: boolean
  readonly isDisabled: boolean
  readonly hasReason: boolean
}

interface View {
  /** The title of the topmost dialog or menu. Only its controls are listed. */
  readonly overlay: string
  readonly problems: readonly string[]
  readonly links: readonly string[]
  readonly controls: readonly Control[]
}

interface Field {
  readonly selector: string
  readonly label: string
  readonly kind: 'text' | 'checkbox' | 'editor'
  readonly value: string
}

/** A page, and the ids of the controls to activate there in turn. */
interface Route {
  readonly path: string
  readonly steps: readonly string[]
}

/** How many pages of one kind to visit. Market entries, for example, differ in their controls but are many. */
const MAX_PAGES_OF_A_KIND = 3
const SETTLE_TIMEOUT_MS = 60_000
const ACTION_TIMEOUT_MS = 60_000
/** Forms validate their input after a delay. */
const ENABLE_TIMEOUT_MS = 1500
/** A control that gives no reason fails the crawl if it stays disabled, so a busy machine gets more time for it. */
const UNEXPLAINED_TIMEOUT_MS = 20_000
/** Paths that are not pages of a signed-in user. */
const OUTSIDE = /^\/(help|api|downloads?|signin|livez)\b/
const ID = /\b[a-z]+_[0-9a-z]{20,}/g
const DISMISSAL = / > (Cancel|Back|Stay)$/

/** Visits every page that links lead to, and activates each distinct control once, also in dialogs and menus. */
export async function crawl(page: Page, options: CrawlOptions): Promise<CrawlReport> {
  await page.addInitScript({ path: join(import.meta.dirname, 'in-page.js') })
  await page.reload()
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  return await new Crawler(page, options).run()
}

/** Names the kind of a page, such as `/clusters/*?tab=machines`. */
function kindOf(path: string): string {
  const { pathname, searchParams } = new URL(path, 'http://localhost')
  const tab = searchParams.get('tab')
  return pathname.replaceAll(ID, '*') + (tab === null ? '' : `?tab=${tab}`)
}

function idsIn(url: string): readonly string[] {
  return url.match(ID) ?? []
}

class Crawler {
  readonly #page: Page
  readonly #options: CrawlOptions
  readonly #origin: string
  readonly #report = { activated: new Set<string>(), blocked: new Set<string>(), vanished: new Set<string>() }
  readonly #problems = new Set<string>()
  readonly #knownPages = new Map<string, Set<string>>()
  readonly #unvisited: string[] = []
  readonly #knownControls = new Set<string>()
  /** The controls that are still to be activated. Each is the last step of its route. */
  readonly #pending = new Map<string, Route>()
  /** The scripts that the page has requested since it last settled. */
  readonly #scripts: Promise<unknown>[] = []
  #route: Route = { path: '/', steps: [] }
  #controls = new Map<string, Control>()
  #alerts: readonly string[] = []
  #action = ''

  constructor(page: Page, options: CrawlOptions) {
    this.#page = page
    this.#options = options
    this.#origin = new URL(page.url()).origin
    const deleted = new Set<string>()
    page.on('request', (request) => {
      if (request.resourceType() === 'script') this.#scripts.push(request.response().catch(() => undefined))
      if (request.method() === 'DELETE') for (const id of idsIn(request.url())) deleted.add(id)
    })
    page.on('response', (response) => {
      const isRead = response.request().method() === 'GET'
      const isDeleted = isRead && response.status() === 404 && idsIn(response.url()).some((id) => deleted.has(id))
      if (response.status() < 400 || isDeleted) return
      this.#fail(`${response.status()} for ${response.request().method()} ${kindOf(response.url())}`)
    })
    page.on('console', (message) => {
      // The response is reported above, with its URL.
      const isResponse = message.text().includes('the server responded with a status')
      if (message.type() === 'error' && !isResponse) this.#fail(`console: ${message.text()}`)
    })
    page.on('pageerror', ({ message }) => this.#fail(`uncaught: ${message}`))
    page.on('dialog', (dialog) => void dialog.accept())
    page.on('popup', (popup) => void popup.close())
    // With a listener, no native dialog opens.
    page.on('filechooser', () => undefined)
  }

  async run(): Promise<CrawlReport> {
    const end = performance.now() + this.#options.timeoutMs
    for (const path of this.#options.paths) this.#addPage(path)
    while (this.#pending.size + this.#unvisited.length > 0) {
      if (performance.now() > end) {
        this.#fail(`no time was left for ${[...this.#unvisited, ...this.#pending.keys()].join(', ')}`)
        break
      }
      await this.#advance().catch((error: unknown) => {
        if (this.#page.isClosed()) throw error
        this.#fail(String(error))
        this.#controls.clear()
      })
    }
    const { activated, vanished } = this.#report
    return { activated: [...activated], vanished: [...vanished], problems: [...this.#problems] }
  }

  /** Prefers harmless controls to new pages, and those to destructive controls. What is on the screen comes first. */
  async #advance(): Promise<void> {
    const candidates = Array.from(this.#pending, ([id, route]) => {
      const rank = Math.max(
        ...route.steps.map((step) => this.#options.destructive.findLastIndex((one) => one.test(step))),
      )
      // A dialog can be opened again after Cancel, but often not after its action.
      const control = this.#controls.get(id)
      const onScreen = DISMISSAL.test(id) ? 0 : control?.isSubmit ? 2 : 1
      const distance = control !== undefined ? onScreen : this.#resumeAt(route) >= 0 ? 3 : 4
      return { id, route, rank, distance }
    })
    const [next] = candidates.toReversed().sort((a, b) => a.rank - b.rank || a.distance - b.distance)
    const path = next === undefined || next.rank >= 0 ? this.#unvisited.shift() : undefined
    if (path !== undefined) return await this.#open(path)
    if (next === undefined) return
    this.#pending.delete(next.id)
    const outcome = await this.#follow(next.route)
    this.#report[outcome].add(next.id)
  }

  /** The index of a route's last step that is on the screen, or -1. */
  #resumeAt({ path, steps }: Route): number {
    return path === this.#route.path ? steps.findLastIndex((id) => this.#controls.has(id)) : -1
  }

  async #follow(route: Route): Promise<'activated' | 'blocked' | 'vanished'> {
    const id = route.steps.at(-1) ?? ''
    if (!this.#controls.has(id) && this.#resumeAt(route) < 0) await this.#open(route.path)
    for (let done = -1; !this.#controls.has(id);) {
      const index = route.steps.findLastIndex((step) => this.#controls.has(step))
      if (index <= done || !(await this.#activate(route.steps[index] ?? ''))) return 'vanished'
      done = index
    }
    if (await this.#activate(id)) return 'activated'
    return this.#controls.has(id) ? 'blocked' : 'vanished'
  }

  async #open(path: string): Promise<void> {
    this.#action = kindOf(path)
    // Loading the app again would take several times as long.
    const isOpen = this.#isInApp() && (await this.#evaluate<boolean>(`crawler.navigate(${JSON.stringify(path)})`))
    if (!isOpen) await this.#page.goto(path)
    await this.#settle()
    if (new URL(this.#page.url()).pathname === '/signin') {
      await this.#options.signIn()
      await this.#page.goto(path)
    }
    this.#route = { path, steps: [] }
    this.#alerts = []
    await this.#observe()
  }

  /** Fills in the control's form and clicks it. @returns false if it is gone, or stays disabled */
  async #activate(id: string): Promise<boolean> {
    await this.#read()
    this.#action = id
    let control = this.#controls.get(id)
    if (control !== undefined && (control.isSubmit || control.isDisabled)) {
      await this.#fillIn(control)
      const start = performance.now()
      do {
        await this.#observe()
        control = this.#controls.get(id)
      } while (
        control?.isDisabled === true &&
        performance.now() - start < (control.hasReason ? ENABLE_TIMEOUT_MS : UNEXPLAINED_TIMEOUT_MS)
      )
    }
    if (control?.isDisabled === true && !control.hasReason) this.#fail('it stays disabled, and does not say why')
    if (control === undefined || control.isDisabled) return false
    const before = this.#page.url()
    await this.#page.locator(control.selector).click({ timeout: ACTION_TIMEOUT_MS })
    await this.#settle()
    const { pathname, search, href } = new URL(this.#page.url())
    this.#route =
      kindOf(href) === kindOf(before)
        ? { ...this.#route, steps: [...this.#route.steps, id] }
        : { path: pathname + search, steps: [] }
    await this.#read()
    return true
  }

  async #fillIn({ selector }: Control): Promise<void> {
    for (const field of await this.#page.evaluate<Field[]>(`crawler.fieldsOf(${JSON.stringify(selector)})`)) {
      const text = this.#options.valueFor(field.label, field.value)
      if (text === undefined) continue
      const element = this.#page.locator(field.selector)
      const timeout = ACTION_TIMEOUT_MS
      if (field.kind === 'checkbox') await element.check({ timeout })
      else if (field.kind === 'text') await element.fill(text, { timeout })
      else {
        await element.press('Control+End', { timeout })
        await this.#page.keyboard.insertText(text)
      }
      if (field.kind !== 'text') continue
      const option = this.#page.getByRole('option', { name: text }).and(this.#page.locator('div')).first()
      if (await option.isVisible()) await option.click({ timeout })
      await element.blur({ timeout })
    }
  }

  async #observe(): Promise<void> {
    await this.#settle()
    await this.#read()
  }

  async #settle(): Promise<void> {
    // The previous page stays on the screen, and looks settled, while the script of the next one is downloaded.
    do {
      await Promise.all(this.#scripts.splice(0))
      if (!(await this.#evaluate<boolean>(`crawler.settle(${SETTLE_TIMEOUT_MS})`))) this.#fail('the page stays busy')
    } while (this.#scripts.length > 0)
  }

  /** Evaluates a script, and again in the next document if a control has loaded one meanwhile. */
  async #evaluate<Result>(script: string): Promise<Result> {
    for (;;) {
      try {
        return await this.#page.evaluate<Result>(script)
      } catch (error) {
        if (!String(error).includes('Execution context was destroyed')) throw error
        await this.#page.waitForLoadState()
      }
    }
  }

  /** Records the problems, links and controls that are on the screen. */
  async #read(): Promise<void> {
    const view = await this.#evaluate<View>('crawler.view()')
    const url = new URL(this.#page.url())
    this.#controls = new Map()
    if (!this.#isInApp()) return
    for (const problem of view.problems) if (!this.#alerts.includes(problem)) this.#fail(problem)
    this.#alerts = view.problems
    if (this.#options.skipped?.test(url.pathname)) return
    for (const link of view.links) this.#addPage(link)
    for (const control of view.controls) {
      const parents = control.isShared
        ? ['any page']
        : [kindOf(url.pathname), view.overlay].filter((part) => part !== '')
      const id = [...parents, control.name].join(' > ').replaceAll(/\d+/g, 'N').replaceAll(this.#options.alike, '*')
      if (this.#controls.get(id)?.isDisabled === false) continue
      this.#controls.set(id, control)
      // The reason for a disabled submit button may be its form, which `activate` fills in.
      if (control.isDisabled && !control.isSubmit && !control.hasReason)
        this.#problems.add(`${id}: it is disabled, and does not say why`)
      const isUnblocked = !control.isDisabled && this.#report.blocked.delete(id)
      if (this.#knownControls.has(id) && !isUnblocked) continue
      this.#knownControls.add(id)
      this.#pending.set(id, { ...this.#route, steps: [...this.#route.steps, id] })
    }
  }

  #isInApp(): boolean {
    const { origin, pathname } = new URL(this.#page.url())
    return origin === this.#origin && !OUTSIDE.test(pathname)
  }

  #addPage(path: string): void {
    if (OUTSIDE.test(path) || this.#options.skipped?.test(path)) return
    const known = this.#knownPages.get(kindOf(path)) ?? new Set()
    if (known.has(path) || known.size >= MAX_PAGES_OF_A_KIND) return
    this.#knownPages.set(kindOf(path), known.add(path))
    this.#unvisited.push(path)
  }

  #fail(problem: string): void {
    this.#problems.add(`${this.#action}: ${problem}`)
  }
}
