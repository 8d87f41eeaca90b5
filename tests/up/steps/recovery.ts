import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { launchChromium, openPage } from '../../browser/chromium.ts'
import { CHROMIUM } from '../../needs/catalog.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import type { Laptop } from '../laptop.ts'
import type { ClusterRig } from './cluster-rig.ts'
import { expectUndisturbed, HOME, loseInstance, loseInstanceAndVolume, readWorkload } from './losses.ts'

/** The names of the account's devices. */
export async function clientsOf(computer: Laptop): Promise<readonly string[]> {
  const { clients } = JSON.parse(await computer.run('muster device list --json'))
  return clients.map(({ name }: { name: string }) => name)
}

async function startOpen(computer: Laptop) {
  const program = computer.start('exec muster open --no-browser')
  const url = await until('the link', () => {
    if (program.child.exitCode !== null) throw new Error(program.stderr())
    return /http:\S+port=\d+/.exec(program.stderr())?.[0]
  })
  return { url, [Symbol.asyncDispose]: async () => void (await program.stop('SIGINT')) }
}

/** Access to a gateway from several computers, and its recovery, while a job runs. */
export const STEPS: Steps<ClusterRig> = {
  'link-computer': {
    title: 'a second computer is linked with a file, which works once',
    after: ['long-job'],
    async run(rig) {
      const { site, laptop } = rig
      const desktop = await rig.computer('desktop')
      await laptop.run('muster device export access.json')
      const file = join(laptop.home, 'access.json')
      await desktop.run(`muster device import ${file}`)
      expect(await desktop.run('mkdir work; cd work; muster run -- cat /home/ada/thesis')).toContain('draft')
      const before = await site.inventory()
      await desktop.run('muster up --yes')
      expect(await site.inventory()).toEqual(before)

      expect(await clientsOf(laptop)).toEqual(['muster on laptop', 'muster on desktop'])
      await expect(desktop.run(`XDG_CONFIG_HOME=$HOME/thief muster device import ${file}`)).rejects.toThrow(
        'has been used already',
      )
      // This needs a session, which is approved over ssh.
      expect(await laptop.run('muster token create ci --scope account:read')).toContain('mst_')
    },
  },

  'link-browser': {
    title: '"muster open" signs a browser in, and links it once',
    after: ['link-computer'],
    async run(rig) {
      const { site } = rig
      const desktop = await rig.computer('desktop')
      const chromium = join(desktop.home, 'chromium')
      writeFileSync(chromium, `#!/bin/sh\nexec nsenter --net=/run/netns/${site.control.namespace} ${CHROMIUM} "$@"`, {
        mode: 0o755,
      })
      await using browser = await launchChromium(chromium)
      const { page } = await openPage(browser)
      const { page: stranger } = await openPage(browser)
      const before = await clientsOf(desktop)
      for (const _ of ['new browser', 'linked browser']) {
        await using open = await startOpen(desktop)
        const guess = await stranger.goto(`http://127.0.0.1:${open.url.split('=').at(-1)}/?code=guess`).catch(String)
        expect(typeof guess === 'string' ? guess : `${guess?.status()}`).toMatch(/403|RESPONSE_CODE_FAILURE/)
        await page.goto(open.url)
        await page.getByRole('link', { name: 'Clouds' }).first().click()
        await page.getByRole('button', { name: 'Add a cloud' }).click()
        await page.getByText('muster up --add-cloud NAME').waitFor()
        await page.goto(new URL('/settings', open.url).href)
        await page.getByText('muster on laptop', { exact: true }).waitFor()
        expect(await clientsOf(desktop)).toEqual([...before, expect.stringContaining('Linux')])
        await stranger.goto(open.url)
        await stranger.getByText('Each link works once').waitFor()
        await expect(desktop.run('muster open')).rejects.toThrow('is in use')
      }
    },
  },

  'lose-gateway': {
    title: 'a lost instance is rebuilt around its state volume',
    after: ['link-computer'],
    async run(rig) {
      const workload = await readWorkload(rig)
      const desktop = await rig.computer('desktop')
      await loseInstance(rig, HOME)
      // Without its file, the definition must come from the coordinator, and not from the template.
      expect(await desktop.run('rm lab.yaml; muster up --yes; cat lab.yaml')).toMatch(/max: 1$/m)
      await expectUndisturbed(rig, workload)
    },
  },

  'lose-state': {
    title: 'a lost state volume is restored with its coordinator, including a change made after "up"',
    after: ['link-computer'],
    async run(rig) {
      const { laptop } = rig
      const workload = await readWorkload(rig)
      const desktop = await rig.computer('desktop')
      await laptop.run('ssh-keygen -q -t ed25519 -N "" -f bob; muster cluster user add lab bob --key bob.pub')
      await loseInstanceAndVolume(rig, HOME)
      await laptop.run('muster up --yes')
      expect(await desktop.run('muster cluster user list lab')).toContain('bob')
      expect(await desktop.run('muster cluster user remove lab bob --yes')).toContain('confirmed by 2 of 2')
      await expectUndisturbed(rig, workload)
      expect(await laptop.run('muster cluster events lab')).not.toContain('draining')
    },
  },
}
