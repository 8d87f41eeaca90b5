import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type Person, signUp } from '../../running/account.ts'
import { startMachine } from '../../running/agent.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { copyTree } from '../../trees/debian-tree.ts'
import { findViolations } from '../accessibility.ts'
import { launchChromium, openPageOf } from '../chromium.ts'
import { chooseContext, navigate, pairInPage, pasteContext, tryToClose } from '../page-actions.ts'
import { saveScreenshot } from '../screenshots.ts'

vi.setConfig({ testTimeout: 300_000 })

/** A course's context. Its script fills in the template, and counts its own runs. */
function courseContext({ motd = 'Welcome', port = 80 }): string {
  return `#cloud-config
write_files:
  - { path: /etc/motd, content: "${motd}" }
  - { path: /srv/exercise.py, content: "# start here" }
  - { path: /etc/course.conf, content: "host=HOST port=${port}" }
runcmd:
  - sed -i s/HOST/lab/ /etc/course.conf
  - echo ran >> /srv/runs
`
}

/** A signed-in page, and machines that have the first version of the context `lab`. */
interface Lab {
  readonly person: Person
  readonly page: Page
  readonly contextId: string
  /** Root directories by machine ID. */
  readonly roots: ReadonlyMap<string, string>
}

async function startLab(stack: AsyncDisposableStack, size: number, body: string): Promise<Lab> {
  const coordinator = await startCoordinator({ hasMesh: false })
  stack.defer(() => coordinator.stop())
  const person = await signUp(coordinator.url)
  const first = { name: 'lab', description: '', note: '', format: 'plain', body } as const
  const contextId = (await person.api.contexts.create(first)).value.id
  const browser = await launchChromium()
  stack.defer(() => browser.close())
  const { page } = await openPageOf(person, browser, coordinator.url)
  const roots = new Map<string, string>()
  while (roots.size < size) {
    const { root } = stack.use(await copyTree())
    const machine = startMachine(coordinator.url, root)
    stack.defer(() => machine.stop())
    await page.goto('/pair')
    await pairInPage(page, await machine.pin())
    await chooseContext(page, 'lab')
    await page.getByRole('button', { name: 'Preview changes' }).click()
    await page.getByRole('button', { name: 'Apply', exact: true }).click()
    const path = await page.getByRole('link', { name: 'View machine' }).getAttribute('href')
    roots.set(path?.split('/').at(-1) ?? '', root)
  }
  return { person, page, contextId, roots }
}

describe('new versions for three real agents', { tags: ['chromium', 'trees'] }, () => {
  const stack = new AsyncDisposableStack()
  let roots: Lab['roots']
  let person: Person
  let page: Page
  let contextId = ''
  beforeAll(async () => {
    ;({ roots, person, page, contextId } = await startLab(stack, 3, courseContext({})))
  })
  afterAll(() => stack.disposeAsync())

  async function save(body: string): Promise<void> {
    const { contexts } = person.api
    await contexts.saveVersion(contextId, { note: '', format: 'plain', body }, (await contexts.get(contextId)).etag)
  }

  /**
   * Saves a version and updates all machines.
   *
   * @returns the dialog's status for each machine, and the recipient of each order
   */
  async function updateAll(body: string) {
    await save(body)
    await page.goto(`/contexts/${contextId}`)
    await page.getByRole('button', { name: 'Apply to my machine…' }).waitFor()
    await page.getByText('3 machines have an older version').waitFor()
    const ordered: string[] = []
    await page.route('**/api/v2/orders', (route) => {
      ordered.push(...route.request().postDataJSON().machines)
      return route.continue()
    })
    await page.getByRole('button', { name: 'Update all' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByRole('button', { name: 'Update', exact: true }).click()
    await dialog.getByRole('button', { name: 'Done' }).waitFor({ timeout: 120_000 })
    await page.unrouteAll()
    const lines = await dialog.getByRole('listitem').allInnerTexts()
    return { ends: lines.map((line) => line.split('\n').at(-1)), ordered }
  }

  const read = (root: string, path: string) => readFileSync(join(root, path), 'utf8')
  const readAll = (path: string) => [...roots.values()].map((root) => read(root, path))

  test('"Update all" updates one machine first, and the others after it succeeds', async () => {
    const { ends, ordered } = await updateAll(courseContext({ motd: 'Hello' }))
    expect(ends).toEqual(['Applied', 'Applied', 'Applied'])
    // Each machine gets two orders: plan and apply.
    expect(ordered.map((id) => id === ordered[0])).toEqual([true, true, false, false, false, false])
    expect(readAll('etc/motd')).toEqual(['Hello', 'Hello', 'Hello'])
    expect(await findViolations(page, 'colors')).toEqual([])
    await page.getByRole('button', { name: 'Done' }).click()
    await page.getByText(/ha(s|ve) (an older )?version/).waitFor({ state: 'detached' })
  })

  test('"Update all" warns before its tab closes, finishes what was signed, and can be resumed', async () => {
    await save(courseContext({ motd: 'Good day' }))
    const tab = await page.context().newPage()
    const update = async (from: Page, outdated: string) => {
      await from.goto(`/contexts/${contextId}`)
      await from.getByText(`${outdated} machines have an older version`).waitFor()
      await from.getByRole('button', { name: 'Update all' }).click()
      await from.getByRole('button', { name: 'Update', exact: true }).click()
    }
    // The second order is the first machine's apply. The tab never gets its response.
    const sent = Promise.withResolvers<unknown>()
    let orders = 0
    await tab.route('**/api/v2/orders', (route) => {
      orders += 1
      return orders === 2 ? route.fetch().then(sent.resolve) : route.continue()
    })
    await update(tab, '3')
    await sent.promise
    expect(await tryToClose(tab)).toBe('warned')
    await tab.close()

    await update(page, '2')
    await page.getByRole('button', { name: 'Done' }).waitFor({ timeout: 120_000 })
    expect(readAll('etc/motd')).toEqual(['Good day', 'Good day', 'Good day'])
  })

  test('an automatic update waits for a decision if the script has edited a changed file', async () => {
    const [[id, root] = ['', '']] = roots
    await navigate(page, `/machines/${id}`)
    await page.getByRole('switch', { name: /Apply new versions/ }).click()
    await page.getByRole('switch', { name: /Apply new versions/, checked: true }).waitFor()
    writeFileSync(join(root, 'srv/exercise.py'), 'print(42)')
    // Only a client that saves a version can send it to the machines that follow.
    await navigate(page, `/contexts/${contextId}/edit`)
    await pasteContext(page, courseContext({ motd: 'Goodbye', port: 81 }))
    await page.getByRole('button', { name: 'Save version 4', exact: true }).click()
    await page.getByRole('tab', { name: 'Versions (4)' }).waitFor()

    await page.goto(`/machines/${id}`)
    await page.getByText('Version 4 needs your decision').waitFor()
    await page.getByRole('region', { name: 'Context' }).getByText('/etc/course.conf').waitFor()
    expect([read(root, 'etc/motd'), read(root, 'etc/course.conf')]).toEqual(['Good day', 'host=lab port=80'])
    expect(await findViolations(page, 'colors')).toEqual([])
    await saveScreenshot(page, 'needs-decision', 620)

    await page.getByRole('link', { name: 'Review and decide' }).click()
    await page.getByLabel('Run it again').check()
    await page.getByRole('button', { name: 'Apply', exact: true }).click()
    await page.getByRole('region', { name: 'Result' }).getByRole('heading', { name: 'Applied', exact: true }).waitFor()
    expect([read(root, 'etc/course.conf'), read(root, 'srv/exercise.py')]).toEqual(['host=lab port=81', 'print(42)'])
  })
})
