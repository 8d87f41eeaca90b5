import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createShellWorld, type ShellWorld } from '../../bootstrap/shell-world.ts'
import { type Person, signUp } from '../../running/account.ts'
import { type Coordinator, startCoordinator } from '../../running/coordinator.ts'
import { unlabeledControls } from '../accessibility.ts'
import { launchChromium, openPageOf } from '../chromium.ts'

const CONTEXT = '[cernvm]\nusers=physicist:physicist:secretword\n'

describe('the pages for stock images', { tags: ['chromium', 'slow'] }, () => {
  let machine: ShellWorld
  let coordinator: Coordinator
  let person: Person
  let browser: Browser
  beforeAll(async () => {
    machine = await createShellWorld(['curl'])
    coordinator = await startCoordinator({ distFolder: machine.dist })
    person = await signUp(coordinator.url)
    browser = await launchChromium()
  })
  afterAll(async () => {
    await browser?.close()
    await coordinator?.stop()
    machine?.[Symbol.dispose]()
  })

  async function signIn(): Promise<Page> {
    return (await openPageOf(person, browser, coordinator.url)).page
  }

  test('offer an agent install script on the machines page and explain what it does', async () => {
    const page = await signIn()
    await page.goto('/machines')
    await page.getByRole('button', { name: /Boot a stock image/ }).click()
    const text = page.getByLabel('User-data', { exact: true })
    await page.getByText(`downloads muster-agent ${machine.release.version} (channel stable)`).waitFor()
    await page.getByText(/^\d+ of 16384 bytes of user-data used\.$/).waitFor()
    expect(await text.textContent()).toMatch(/^#cloud-config\n/)
    expect(await unlabeledControls(page)).toEqual([])
    await page.getByText('Shell script').click()
    await page.getByText('or run it as root').waitFor()
    const script = (await text.textContent()) ?? ''
    expect(script).toBe(machine.program(coordinator.url, 'script'))
    expect((await machine.run(['dash'], script)).code).toBe(0)
    expect(await page.getByRole('link', { name: 'Download' }).getAttribute('download')).toBe('user-data.sh')
  })

  test('embed a context, warn that it is readable and offer gzip when it is too large', async () => {
    const create = async (name: string, body: string) =>
      (await person.api.contexts.create({ name, description: '', format: 'plain', body, note: '' })).value.id
    const page = await signIn()
    await page.goto(`/contexts/${await create('mine', CONTEXT)}?tab=boot`)
    await page.getByText('Everyone on the machine can read this').waitFor()
    expect(await page.getByLabel('User-data', { exact: true }).textContent()).toContain(
      '\nusers=physicist:physicist:secretword\n',
    )
    const open = '[parameters]\nsite = text\n[cernvm]\nenvironment=SITE={{parameter.site}}\n'
    await page.goto(`/contexts/${await create('open', open)}?tab=boot`)
    await page.getByText('appears here once all required parameters are set').waitFor()
    expect(await page.getByLabel('User-data', { exact: true }).count()).toBe(0)
    await page.getByLabel(/^site/).fill('north')
    await page.getByLabel('User-data', { exact: true }).getByText('environment=SITE=north').waitFor()
    await page.goto(`/contexts/${await create('large', `${'# a long remark\n'.repeat(1500)}${CONTEXT}`)}?tab=boot`)
    await page.getByText('It fits when compressed').waitFor()
    const link = await page.getByRole('link', { name: 'Download as gzip' }).getAttribute('href')
    expect(
      Buffer.from(link?.split(',')[1] ?? '', 'base64')
        .subarray(0, 2)
        .toString('hex'),
    ).toBe('1f8b')
    expect(await unlabeledControls(page)).toEqual([])
  })
})
