import type { Page } from 'playwright-core'
import { expect, vi } from 'vitest'
import { findViolationsInEachLayout } from '../../browser/accessibility.ts'
import { launchChromium } from '../../browser/chromium.ts'
import { saveScreenshot } from '../../browser/screenshots.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import { instancesOf, runIn } from '../machines.ts'
import { TASKS } from './autonomy.ts'
import { deployBatch, listRuns, MAX_WORKERS, submitArray, waitForArray, waitUntilAllWork } from './batch.ts'
import { findHead, LONG, listMachines, onHead, PRICES, type TeamRig } from './team-rig.ts'

const PATIENT = { timeout: LONG.timeoutMs }
const WIDTHS = [390, 1280]
/** The head's probe and its poll of the queue fail at about the same time. */
const BROKEN_HEAD = /head-0|cannot read the queue/

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true })
const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).last().click()

async function pathOfCluster({ world }: TeamRig): Promise<string> {
  return `/clusters/${(await world.api.clusters.list({ name: 'batch' })).items[0]?.id}`
}

/** Waits until the agents of both clouds have reported these events. */
async function waitForEvents({ world }: TeamRig, ...patterns: readonly RegExp[]): Promise<void> {
  const check = async () => {
    const log = await world.musterJson('cluster', 'events', 'batch')
    for (const pattern of patterns) expect(log).toMatch(pattern)
  }
  await vi.waitFor(check, { timeout: 120_000, interval: LONG.everyMs })
}

async function confirmAddress({ mail }: TeamRig, page: Page): Promise<void> {
  await page.goto('/settings')
  await press(page, 'Add channel')
  await page.getByLabel('Email address').fill('alice@example.org')
  await press(page, 'Send code')
  await page.getByRole('dialog').waitFor({ state: 'hidden' })
  await page.getByLabel('Confirmation code').fill(mail.code())
  await press(page, 'Confirm address')
  await page.getByRole('button', { name: 'Send a test' }).waitFor()
}

/** The coordinator returns, and Alice watches and changes her busy cluster. */
export const STEPS: Steps<TeamRig> = {
  'catch-up': {
    title: 'the coordinator reports what has happened without it',
    after: ['lose-workers', 'move-worker'],
    async run(rig) {
      await rig.world.coordinator.start()
      await waitForEvents(
        rig,
        /cloud-a +Scaling worker 0 → \d+: pending jobs need \d+ slots/,
        /worker-cloud-b-\d +is being deleted/,
        /disk errors/,
      )
    },
  },

  overview: {
    title: 'the Overview shows the jobs and their cost, and its ssh line works',
    after: ['catch-up'],
    async run(rig) {
      await using browser = await launchChromium()
      const { page } = await rig.world.openPage(browser)
      await page.goto(await pathOfCluster(rig))
      const workers = await waitUntilAllWork(rig, 'long')
      for (const { name } of workers) await page.getByLabel(`${name}: busy`).waitFor(PATIENT)
      await region(page, 'Jobs').getByText(`${MAX_WORKERS} running`).waitFor(PATIENT)
      const price = workers.reduce<number>((sum, { cloud }) => sum + PRICES[cloud === 'cloud-a' ? 0 : 1], PRICES[0])
      await region(page, 'Cost now').getByText(price.toFixed(2)).first().waitFor()
      const inB = workers.filter(({ cloud }) => cloud === 'cloud-b').length
      await page.getByText(`cloud-b: cloud agent, ${inB} machine`).waitFor(PATIENT)
      await saveScreenshot(page, 'overview', 820)
      expect(await findViolationsInEachLayout(page, WIDTHS)).toEqual({})
      const [, ...login] = String(await region(page, 'Connect').getByText(/^ssh /).textContent()).split(/\s+/)
      const { stdout, stderr } = await rig.laptop.ssh('-oStrictHostKeyChecking=accept-new', ...login, 'hostname')
      expect(stdout, stderr).toBe('head-0\n')
    },
  },

  'update-contexts': {
    title: 'no job is lost or repeated while every machine gets a new context',
    after: ['catch-up'],
    async run(rig) {
      await submitArray(rig, 'short', 1000, 'sleep 3')
      await onHead(rig, 'touch /home/alice/go')
      await waitUntilAllWork(rig, 'short')
      await deployBatch(rig, 'autumn')
      for (const machine of await listMachines(rig))
        expect(await runIn(rig.bed, machine, 'cat /etc/cernvm/environment.conf')).toContain('autumn')
      await waitForArray(rig, 'long')
      await onHead(rig, 'scancel --state=PENDING --name=short')
      await waitForArray(rig, 'short')
      for (const runs of [listRuns(rig, 'long'), listRuns(rig, 'short')]) {
        expect(runs.filter(({ hasEnded }) => !hasEnded)).toEqual([])
        expect(new Set(runs.map(({ task }) => task)).size).toBe(runs.length)
      }
      expect(listRuns(rig, 'long')).toHaveLength(TASKS)
    },
  },

  shrink: {
    title: 'idle workers are deleted, again without the coordinator',
    after: ['update-contexts'],
    async run(rig) {
      await rig.world.coordinator.kill()
      await until('the head alone', async () => (await listMachines(rig)).length === 1 || undefined, LONG)
      expect(await instancesOf(rig.bed)).toEqual([(await findHead(rig)).instance])
      await rig.world.coordinator.start()
      await waitForEvents(rig, /cloud-b +Scaling worker \d → 0/)
    },
  },

  alert: {
    title: 'a broken head turns the open dashboard red, and a mail arrives',
    after: ['deploy'],
    async run(rig) {
      await using browser = await launchChromium()
      const { page } = await rig.world.openPage(browser)
      await confirmAddress(rig, page)
      await page.goto('/')
      await page.getByRole('link', { name: 'batch', exact: true }).first().waitFor()
      const critical = page.locator('[data-severity=critical]')
      await critical.first().waitFor({ state: 'hidden', ...PATIENT })
      const earlier = rig.mail.mails.length

      await onHead(rig, 'chmod -x /usr/sbin/slurmctld; systemctl stop slurmctld')
      await critical.getByText(BROKEN_HEAD).waitFor(PATIENT)
      expect(await findViolationsInEachLayout(page, WIDTHS)).toEqual({})
      const alert = await until('a mail', () => rig.mail.mails[earlier], LONG)
      expect(alert).toMatchObject({ to: ['alice@example.org'], subject: expect.stringContaining('Cluster batch') })
      expect(alert.text).toMatch(BROKEN_HEAD)
      expect(alert.text).toContain(await pathOfCluster(rig))
    },
  },

  down: {
    title: 'down leaves no machine',
    after: ['deploy'],
    async run({ laptop, bed }) {
      await laptop.muster('down', 'batch', '--yes', '--delete-data')
      expect(await instancesOf(bed)).toEqual([])
    },
  },
}
