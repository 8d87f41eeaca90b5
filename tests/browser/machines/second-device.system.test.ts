import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { signUp } from '../../running/account.ts'
import { startMachine } from '../../running/agent.ts'
import { copyTree } from '../../trees/debian-tree.ts'
import { findViolations, unlabeledControls } from '../accessibility.ts'
import { expectInView, signInOnPage, signUpInPage } from '../page-actions.ts'
import { type Stack, startStack } from '../stack.ts'

vi.setConfig({ testTimeout: 300_000 })

const PASSWORD = 'a long enough password'
const [PHONE, LAPTOP] = [390, 1280]

describe('an account with two devices', { tags: ['chromium', 'trees'] }, () => {
  let stack: Stack
  beforeAll(async () => {
    stack = await startStack()
  })
  afterAll(() => stack?.stop())

  async function openDevice(width: number): Promise<Page> {
    const { page, context } = await stack.openPage()
    onTestFinished(() => context.close())
    await page.setViewportSize({ width, height: 844 })
    return page
  }

  async function bootMachine(): Promise<string> {
    const tree = await copyTree()
    onTestFinished(() => tree.remove())
    const machine = startMachine(stack.recorder.url, tree.root)
    onTestFinished(() => machine.stop())
    return machine.pin()
  }

  /** Opens the console's link on a new phone, and signs in there. */
  async function scan(pin: string, login: string): Promise<Page> {
    const phone = await openDevice(PHONE)
    await phone.goto(`/pair#${pin}`)
    await phone.getByLabel('Username', { exact: true }).fill(login)
    await phone.getByLabel('Password', { exact: true }).fill(PASSWORD)
    await phone.getByRole('button', { name: 'Sign in', exact: true }).click()
    return phone
  }

  async function signUpOnLaptop(login: string): Promise<Page> {
    const laptop = await openDevice(LAPTOP)
    await Promise.all([
      laptop.waitForResponse((response) => response.url().endsWith('/keyring') && response.ok()),
      signUpInPage(laptop, login, PASSWORD),
    ])
    return laptop
  }

  async function confirmScannedPin(phone: Page): Promise<void> {
    await phone.getByRole('button', { name: 'Find machine' }).click()
    await phone.getByRole('button', { name: 'Yes, this is my machine' }).click()
    await phone.getByRole('region', { name: 'Choose a context' }).waitFor()
  }

  const linkOn = async (page: Page) => (await page.getByLabel('Link', { exact: true }).textContent()) ?? ''

  async function authorize(page: Page, link: string): Promise<void> {
    await page.goto(link)
    await expectInView(page.getByRole('button', { name: 'Authorize' }))
    await page.getByRole('button', { name: 'Authorize' }).click()
    await page.getByText('Your machines now trust this device.').waitFor()
  }

  async function openMachine(page: Page): Promise<void> {
    await page.goto('/machines')
    await page.getByRole('table', { name: 'Machines' }).getByRole('link').first().click()
  }

  /** Only the machine knows its hardware, so this takes a signed order and its response. */
  async function expectInControl(page: Page): Promise<void> {
    await openMachine(page)
    await page.getByRole('button', { name: 'Show hardware' }).click()
    await page.getByText('Network cards').waitFor()
    expect(await page.getByRole('alert').allInnerTexts()).toEqual([])
  }

  test('laptop first: the phone is linked, pairs, and is never opened again', async () => {
    const [pin, laptop] = await Promise.all([stack.machine.pin(), signUpOnLaptop('ann')])
    const phone = await scan(pin, 'ann')
    await phone.getByText(pin, { exact: true }).waitFor()
    await phone.getByText(/You have linked “/).waitFor()
    expect(await unlabeledControls(phone)).toEqual([])
    await authorize(laptop, await linkOn(phone))
    await laptop.goto('about:blank')
    await confirmScannedPin(phone)
    await phone.context().close()
    await expectInControl(laptop)
    await laptop.getByRole('button', { name: 'Get a recovery key' }).waitFor()
    expect(await findViolations(laptop)).toEqual([])
  })

  test('phone first: it links a closed laptop, and its recovery key links another', async () => {
    const [pin] = await Promise.all([bootMachine(), signUp(stack.recorder.url, 'cy', PASSWORD)])
    const phone = await scan(pin, 'cy')
    await confirmScannedPin(phone)
    await phone.getByRole('button', { name: 'Get a recovery key' }).click()
    const [download] = await Promise.all([
      phone.waitForEvent('download'),
      phone.getByRole('link', { name: 'Download' }).click(),
    ])
    const key = readFileSync(await download.path(), 'utf8')
    await phone.getByRole('button', { name: 'Done' }).click()
    expect(await phone.getByRole('button', { name: 'Get a recovery key' }).count()).toBe(0)

    const laptop = await openDevice(LAPTOP)
    await signInOnPage(laptop, 'cy', PASSWORD)
    await openMachine(laptop)
    await laptop.getByRole('img', { name: 'QR code' }).waitFor()
    const link = await linkOn(laptop)
    await laptop.goto('about:blank')
    await authorize(phone, link)
    await phone.context().close()

    const desktop = await openDevice(LAPTOP)
    await signInOnPage(desktop, 'cy', PASSWORD)
    await desktop.goto('/settings')
    await desktop.getByLabel('Recovery key', { exact: true }).fill(key.trim())
    await desktop.getByRole('button', { name: 'Use key' }).click()
    await desktop.getByRole('list', { name: 'Authorized clients' }).waitFor()
    for (const page of [laptop, desktop]) await expectInControl(page)
  })
})
