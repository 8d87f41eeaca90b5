import { expect, vi } from 'vitest'
import type { Steps } from '../../scenario/step-runner.ts'
import { findInstance, inInstance } from '../instances.ts'
import type { ClusterRig } from './cluster-rig.ts'
import { listJobs, SLOWLY } from './old-cluster.ts'

async function findServers(rig: ClusterRig) {
  return { gateway: (await findInstance(rig, 'gateway')).name, head: (await findInstance(rig, 'head-0')).name }
}

/** Routine renewals while a job runs. */
export const STEPS: Steps<ClusterRig> = {
  'renew-credentials': {
    title: 'any command renews an expired token over ssh, and up replaces an expiring cloud credential',
    after: ['long-job'],
    async run(rig) {
      const { laptop } = rig
      const file = '~/.config/muster/credentials.json'
      await laptop.run(`sed -i -E 's/("expiresAt": ?")[0-9]{4}/\\12020/; s/("token": ?")/\\1x/' ${file}`)
      expect(await laptop.run('muster cluster list')).toContain('lab')
      const { gateway } = await findServers(rig)
      await inInstance(rig, gateway, 'touch ~muster-cloud-agent/credential-expiring')
      expect(await laptop.run('muster up --yes 2>&1')).toContain('replaces its cloud credential')
      await inInstance(rig, gateway, 'test ! -e ~muster-cloud-agent/credential-expiring')
    },
  },

  'system-updates': {
    title: 'gateway and head run their updates, and do not reboot under a job',
    after: ['long-job'],
    async run(rig) {
      const { laptop } = rig
      const { gateway, head } = await findServers(rig)
      const jobs = await listJobs(rig)
      // As an update would, this leaves the daemon running from a deleted file.
      const munged = await inInstance(
        rig,
        head,
        'cd /usr/sbin; cp -p munged munged.new; mv munged.new munged; systemctl show -P MainPID munge',
      )
      for (const name of [gateway, head])
        await inInstance(
          rig,
          name,
          'systemctl is-active muster-updates.timer; systemctl start muster-updates; touch /run/reboot-required',
        )
      expect(
        await inInstance(rig, gateway, 'systemctl start muster-reboot; systemctl show -P Result muster-reboot'),
      ).toBe('exec-condition')
      expect(await inInstance(rig, head, 'pidof munged')).not.toBe(munged)
      expect(await listJobs(rig)).toBe(jobs)
      await vi.waitFor(
        async () =>
          expect(await laptop.run('muster status')).toMatch(/gateway of cloud-a: a reboot.*head-0: a reboot/s),
        SLOWLY,
      )
    },
  },
}
