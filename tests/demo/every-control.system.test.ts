import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { launchChromium, openPage } from '../browser/chromium.ts'
import { type CrawlReport, crawl } from '../browser/crawler/crawler.ts'
import { pairInPage } from '../browser/page-actions.ts'
import { outputOf } from '../program.ts'
import { until } from '../until.ts'
import { LONG, SCREEN, startDemo, type TestDemo } from './running-demo.ts'

/** A crawl takes a few minutes of CPU time, and may get only a third of a core. */
const CRAWL_TIMEOUT_MS = 1_800_000
const PATHS = ['/', '/device']
/** The pages that do not depend on what is shared with whom. */
const SAME_FOR_ALL = /^\/(market|groups|settings|device|pair|install|machines|contexts\/new|clusters\/new)\b/
const PUBLIC_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl'

/** Each pattern destroys something that the controls of those before it need. */
const DESTRUCTIVE = [
  / > (Drain|Pause|Move|Undo|Withdraw)[^>]*$/,
  / > (Restart|Stop|Replace|Remove|Revoke|Delete|Leave group)[^>]*$/,
  / > (Delete N machines?|Delete this (cluster|context)|Remove from my list)[^>]*$/,
  /^\/clouds\S* > (Launch machines|New token)/,
  /^\/clouds\/\* > Remove$/,
  /^\/(settings|administration)[^>]* > (Make operator|End session|Remove|Revoke|Sign out|Reset|Suspend|Delete|Change password)/,
  / > Remove role: physicist$/,
  /^any page > Sign out$/,
  / > Delete (my |this )?account/,
]

/** The errors that the crawl provokes, because it cannot know the right answer. */
const PROVOKED = [
  / > (Find machine|Register computer): (404 for POST \S+\/claim|No machine has this PIN)/,
  /(Sign out|End session|account)[^>]*: 401 for GET/,
  // This is how the API says that a cluster was never deployed, and that a new cloud has no catalog yet.
  /: 404 for GET \S+\/(deployment|catalog)$/,
]

describe('every control of the demo', { tags: ['apt', 'chromium'], timeout: CRAWL_TIMEOUT_MS + LONG.timeoutMs }, () => {
  let demo: TestDemo
  let browser: Browser
  let url: string
  let password: string
  let owner: Page
  let guest: Page
  let names = 0

  async function signInAsOwner(): Promise<void> {
    await owner.goto(await demo.printed(SCREEN.link))
    await owner.getByRole('button', { name: /^Account / }).waitFor()
  }

  async function signOn(page: Page, login: string): Promise<void> {
    await page.context().clearCookies()
    await page.goto('/signin')
    await page.getByText('the laboratory').click()
    await page.waitForURL(({ origin }) => origin !== url)
    await page.getByLabel('Name').fill(login)
    await page.getByLabel('Password').fill(password)
    await page.getByRole('button', { name: 'Sign in' }).click()
    await page.getByRole('button', { name: `Account ${login}` }).waitFor()
  }

  /** Calls the API in the owner's session. */
  async function request(method: string, path: string, data?: object) {
    const headers = { origin: url, 'idempotency-key': crypto.randomUUID() }
    const response = await owner.request.fetch(`/api/v2${path}`, { method, headers, data })
    expect(response.ok(), await response.text()).toBe(true)
    return (await response.json()) as { items: { id: string }[] }
  }

  async function shareWithGuest(path: string): Promise<void> {
    await owner.goto(path)
    if (path.startsWith('/clouds')) await owner.getByRole('button', { name: 'Share…' }).click()
    await owner.getByRole('combobox', { name: 'Username or group' }).fill('marie')
    await owner.getByRole('button', { name: 'Share', exact: true }).click()
    await owner.getByRole('button', { name: /^Stop sharing with marie/ }).waitFor()
  }

  function valueFor(label: string, value: string): string | undefined {
    names += 1
    const values: readonly (readonly [RegExp, string | undefined])[] = [
      [/^Type .* to confirm$/, label.split(' ').slice(1, -2).join(' ')],
      [/^(Username or group|Co-administrator to add)$/, value === '' ? 'niels' : undefined],
      [/password|passphrase/i, password],
      [/^(Name|Name of the copy|Key name|User name|VM name|Title)$/, `sample${names}`],
      [/^(Summary|Description|License|What is wrong with it\?)$/, `Sample text ${names}`],
      [/^(Context text|Definition)$/, `\n# Change ${names}\n`],
      [/^Context$/, 'motd'],
      [/^Machines of /, String(Number(value) + 1)],
      [/^Public ssh keys$/, PUBLIC_KEY],
      [/^Webhook URL$/, 'https://hooks.invalid/muster'],
      [/^(Delete this data permanently|Read)/, 'on'],
      [/PIN|^Code$/, 'WDJB-MJHT'],
      [/^(Recovery key|Authorize another browser or CLI)$/, 'wrong'],
    ]
    return values.find(([pattern]) => pattern.test(label))?.[1]
  }

  function expectClean({ activated, vanished, problems }: CrawlReport, minimum: number): void {
    expect.soft(problems.filter((problem) => !PROVOKED.some((pattern) => pattern.test(problem)))).toEqual([])
    expect.soft(activated.length).toBeGreaterThanOrEqual(minimum)
    expect.soft(vanished.length, vanished.join('\n')).toBeLessThan(activated.length / 5)
  }

  beforeAll(async () => {
    demo = startDemo(['--idle'])
    browser = await launchChromium()
    url = new URL((await fetch(await demo.printed(SCREEN.link))).url).origin
    password = await demo.printed(SCREEN.password)
    await demo.printed(SCREEN.path)
    // The job keeps a worker running, and fills the queue's card.
    await outputOf(demo.shell(`sbatch --output=/dev/null --wrap 'sleep 3600'`))
    owner = (await openPage(browser, url)).page
    guest = (await openPage(browser, url)).page
    // The owner's crawl shares things with another user, who needs keys to become a co-administrator.
    await signOn(guest, 'niels')
    await guest.goto('/settings')
    await guest.getByRole('list', { name: 'Authorized clients' }).waitFor()
    await guest.evaluate('localStorage.clear()')
    await signOn(guest, 'marie')
    await signInAsOwner()
    const listDevices = () => outputOf(demo.shell('muster device list'))
    await until('the linked browser', async () => /Chrom/.exec(await listDevices())?.[0], LONG)
    await owner.goto('/pair')
    await pairInPage(owner, await demo.printed(SCREEN.pin))

    const body = '#cloud-config\nwrite_files:\n  - { path: /etc/motd, content: Welcome }\n'
    await request('POST', '/contexts', { name: 'motd', format: 'plain', body })
    // A copy of the cluster needs the cluster's context too.
    for (const { id } of (await request('GET', '/contexts')).items) await shareWithGuest(`/contexts/${id}?tab=sharing`)
    await shareWithGuest(`/clusters/${(await request('GET', '/clusters')).items[0]?.id}?tab=sharing`)
    await shareWithGuest(`/clouds/${(await request('GET', '/clouds?name=harbor')).items[0]?.id}`)
    await owner.goto('/livez')
  }, LONG.timeoutMs)
  afterAll(async () => {
    await browser?.close()
    await demo?.[Symbol.asyncDispose]()
  })

  const common = {
    paths: PATHS,
    valueFor,
    alike: /meadow|harbor|head|server/g,
    destructive: DESTRUCTIVE,
    timeoutMs: CRAWL_TIMEOUT_MS,
  }

  test('works for a guest, in what is shared with her', async () => {
    const report = await crawl(guest, { ...common, skipped: SAME_FOR_ALL, signIn: () => signOn(guest, 'marie') })
    await guest.close()
    expectClean(report, 90)
  })

  test('works for the owner', async () => {
    expectClean(await crawl(owner, { ...common, signIn: signInAsOwner }), 350)
  })
})
