import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { startMailServer } from '@muster/coordinator/test/notifications/mail-server.ts'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { findViolationsInEachLayout } from '../browser/accessibility.ts'
import { launchChromium } from '../browser/chromium.ts'
import { saveScreenshot } from '../browser/screenshots.ts'
import { PROJECT_ROOT } from '../program.ts'
import { signUp } from '../running/account.ts'
import { until } from '../until.ts'
import { readBed } from './bed.ts'
import { type ClusterWorld, startClusterWorld } from './cluster-world.ts'
import { createLaptop, type Laptop } from './laptop.ts'
import { lxc } from './machines.ts'

/* A researcher with only a browser and ssh gets a Slurm cluster on two clouds behind NAT. */

const LONG = { timeout: 900_000 }
/** The head's probe and its poll of the queue fail at about the same time. */
const REASON = /head-0|cannot read the queue/
const WIDTHS = [390, 1280]

const bed = readBed()
const stack = new AsyncDisposableStack()
const mail = stack.use(await startMailServer())
let world: ClusterWorld
let laptop: Laptop
let page: Page
/** The arguments of the ssh command that the Overview shows. */
let login: readonly string[]

const press = (name: string) => page.getByRole('button', { name, exact: true }).last().click()
const region = (name: string) => page.getByRole('region', { name, exact: true })
const field = (group: string, label: string) => page.getByRole('group', { name: group, exact: true }).getByLabel(label)

beforeAll(async () => {
  const configFile = join(bed.folder, 'coordinator.ini')
  writeFileSync(configFile, mail.settings)
  await lxc(bed, ['project', 'set', 'cloud-a', 'limits.instances=3'])
  world = stack.use(await startClusterWorld(bed, () => undefined, { configFile, prices: [0.12, 0.3] }))
  laptop = createLaptop(world)
  await publishSiteEntry()
  page = (await world.openPage(stack.adopt(await launchChromium(), (browser) => browser.close()))).page
  await page.emulateMedia({ reducedMotion: 'reduce' })
})
afterAll(() => stack.disposeAsync())

beforeEach(({ onTestFailed }) => {
  onTestFailed(async () => void process.stdout.write(`${await page.getByRole('main').ariaSnapshot()}\n`))
})

test('she confirms her address for notifications', async () => {
  await page.goto('/settings')
  await press('Add channel')
  await page.getByLabel('Email address').fill('alice@example.org')
  await press('Send code')
  await page.getByRole('dialog').waitFor({ state: 'hidden' })
  await page.getByLabel('Confirmation code').fill(mail.code())
  await press('Confirm address')
  await page.getByRole('button', { name: 'Send a test' }).waitFor()
})

test('she gets from the market to a running cluster by the form alone, and its ssh line works', async () => {
  await page.goto('/market')
  await page.getByRole('searchbox').fill('campus')
  await page.getByRole('link', { name: /campus\/slurm$/ }).click()
  await page.getByRole('link', { name: 'Use this cluster' }).click()
  await page.getByLabel('Cluster name').fill('lab')
  await field('worker', 'CPUs').fill('1')
  await field('worker', 'Maximum machines').fill('4')
  await field('User 1', 'Public ssh keys').fill(await laptop.generateKey('id_ed25519'))
  await region('Estimate').getByText('1.32 EUR per hour').waitFor()
  await page.getByLabel('Spending limit').fill('200')
  await region('Estimate').getByText('200.00 EUR a month').waitFor()
  await saveScreenshot(page, 'cluster-form', 900)
  await press('Review plan')
  await press('Launch 1 machine')
  await region('Cluster status').getByText('ready', { exact: true }).first().waitFor(LONG)
  login = String(await region('Connect').getByText(/^ssh /).textContent())
    .split(/\s+/)
    .slice(1)
  expect(await ssh('hostname')).toBe('head-0')
})

test('jobs make it grow, and the open Overview shows them with their cost', async () => {
  await ssh(`sbatch --array=1-12 --wrap 'sleep 1d'`)
  await region('Jobs').getByText('4 running').waitFor(LONG)
  await region('Jobs').getByText('8 pending').waitFor()
  const busy = page.getByLabel(/^worker-.*: busy$/)
  await busy.nth(3).waitFor(LONG)
  const nodes = (await ssh('squeue --noheader --states=running --format=%N')).split('\n')
  for (const node of nodes) await page.getByLabel(`${node}: busy`).waitFor()
  const price = nodes.reduce((sum, node) => sum + (node.includes('cloud-a') ? 0.12 : 0.3), 0.12)
  expect.soft(await region('Cost now').textContent()).toContain(price.toFixed(2))
  await saveScreenshot(page, 'overview', 672)
  expect.soft(await findViolationsInEachLayout(page, WIDTHS)).toEqual({})
})

test('a broken head turns the open dashboard red, and a mail arrives', async () => {
  const cluster = new URL(page.url()).pathname
  await page.goto('/')
  await page.getByRole('link', { name: 'lab', exact: true }).waitFor()
  expect(await region('Needs attention').count()).toBe(0)
  expect(mail.mails).toHaveLength(1)

  await ssh('sudo chmod -x /usr/sbin/slurmctld; sudo systemctl stop slurmctld')
  await page.locator('[data-severity=critical]').getByText(REASON).waitFor(LONG)
  expect.soft(await findViolationsInEachLayout(page, WIDTHS)).toEqual({})
  const alert = await until('a mail', () => mail.mails[1], { timeoutMs: LONG.timeout })
  expect(alert).toMatchObject({ to: ['alice@example.org'], subject: expect.stringContaining('Cluster lab') })
  expect(alert.text).toMatch(REASON)
  expect(alert.text).toContain(cluster)
})

async function ssh(command: string): Promise<string> {
  const { code, stdout, stderr } = await laptop.ssh('-oStrictHostKeyChecking=accept-new', ...login, command)
  expect(code, stderr).toBe(0)
  return stdout.trim()
}

/** Publishes the ready-made Slurm cluster with the site's own /home, because containers cannot serve NFS. */
async function publishSiteEntry(): Promise<void> {
  const { cluster } = decodeClusterFile(readFileSync(join(PROJECT_ROOT, 'clusters/library/slurm.yaml'), 'utf8'))
  if (cluster === undefined) throw new Error('slurm.yaml is invalid')
  const { api } = await signUp(world.coordinator.url, 'campus')
  const { value } = await api.clusters.create({ ...cluster, home: { mounted: true } })
  const summary = 'Slurm with your campus home'
  await api.market.publish(value.id, { version: 1, summary, description: '', tags: [], license: 'MIT' })
}
