import { expect, vi } from 'vitest'
import type { Steps } from '../../scenario/step-runner.ts'
import { allowForUpgrade, findInstance, inInstance, listInstances } from '../instances.ts'
import { type ClusterRig, ssh, waitFor } from './cluster-rig.ts'

const SLOWLY = { timeout: 5 * 60_000, interval: 2000 }

async function listNames(rig: ClusterRig): Promise<readonly string[]> {
  return (await listInstances(rig)).map(({ name }) => name).toSorted()
}

async function findServers(rig: ClusterRig) {
  return { gateway: (await findInstance(rig, 'gateway')).name, head: (await findInstance(rig, 'head-0')).name }
}

/** Lists the ID, state and start time of each job. A job that was requeued has another start time. */
function listJobs({ laptop }: ClusterRig): Promise<string> {
  return laptop.run('ssh lab squeue --noheader --sort=i --format=%i,%T,%S')
}

/** Returns the versions of the running coordinator, cloud agent and VM agents, in this order. */
async function readVersions(rig: ClusterRig): Promise<readonly string[]> {
  const { name: gateway } = await findInstance(rig, 'gateway')
  const machines = (await listNames(rig)).filter((name) => name !== gateway)
  const versionOf = (name: string, unit: string) =>
    inInstance(rig, name, `/proc/$(systemctl show -P MainPID ${unit})/exe --version`)
  return await Promise.all([
    versionOf(gateway, 'muster-coordinator'),
    versionOf(gateway, 'muster-cloud-agent'),
    ...machines.map((name) => versionOf(name, 'muster-agent')),
  ])
}

/** Upgrades that fail, succeed and are interrupted, and other routine renewals, while a job runs. */
export const STEPS: Steps<ClusterRig> = {
  'broken-gateway': {
    title: 'rolls back a gateway that does not come up',
    after: ['long-job'],
    async run(rig) {
      const { laptop } = rig
      const [first] = await readVersions(rig)
      const jobs = await listJobs(rig)
      await allowForUpgrade(rig)
      await laptop.install({ version: '9.0.0', broken: 'cloud-agent' })
      await expect(laptop.run('muster up --yes')).rejects.toThrow(`was rolled back to ${first}`)
      expect(await readVersions(rig)).toEqual([first, first, first, first])
      expect(await listJobs(rig)).toBe(jobs)
    },
  },

  'broken-agent': {
    title: 'rolls back a VM agent that does not come up, and keeps it from new workers',
    after: ['long-job'],
    async run(rig) {
      const { laptop } = rig
      const [first] = await readVersions(rig)
      const jobs = await listJobs(rig)
      await laptop.install()
      await laptop.run('muster up --max-workers 2 --yes')
      await allowForUpgrade(rig)
      await laptop.install({ version: '9.0.0', broken: 'vm-agent' })
      await expect(laptop.run('muster up --yes')).rejects.toThrow(/upgrade-failed.*head-0.*rolled back/)
      await ssh(
        rig,
        'lab',
        `sbatch --cpus-per-task=2 --wrap 'touch second-job; sleep infinity'; ${waitFor('[ -e second-job ]')}`,
      )
      await vi.waitFor(
        async () => expect(await readVersions(rig)).toEqual(['9.0.0', '9.0.0', first, first, first]),
        SLOWLY,
      )
      expect(await laptop.run('ssh lab cat /run/motd.d/muster')).toContain(`still runs Muster ${first}`)
      expect(await listJobs(rig)).toContain(jobs)
    },
  },

  upgrade: {
    title: 'upgrades every agent without ending a job, and an older CLI changes nothing',
    after: ['broken-agent'],
    async run(rig) {
      const { laptop } = rig
      const jobs = await listJobs(rig)
      const before = await listNames(rig)
      await allowForUpgrade(rig)
      await laptop.install({ version: '9.0.0' })
      await laptop.run('muster up --yes')
      expect(await readVersions(rig)).toEqual(Array(5).fill('9.0.0'))
      await laptop.install()
      await laptop.run('muster up --yes')
      expect(await laptop.run('muster status')).toContain('Muster 9.0.0 (gateway of cloud-a, head, worker)')
      expect(await listNames(rig)).toEqual(before)
      expect(await laptop.run('ssh lab squeue --noheader --format=%T')).toBe('RUNNING\nRUNNING')
      expect(await listJobs(rig)).toBe(jobs)
    },
  },

  'cut-upgrade': {
    title: 'up carries on after a power cut of the gateway during its upgrade, and of the head during its trial',
    after: ['long-job'],
    async run(rig) {
      const { site, laptop } = rig
      const { gateway, head } = await findServers(rig)
      const jobs = await listJobs(rig)
      await allowForUpgrade(rig)
      await laptop.install({ version: '9.0.1' })
      const restarts = (name: string, unit: string) =>
        inInstance(
          rig,
          name,
          `pid=$(systemctl show -P MainPID ${unit}); timeout 300 tail -s 0.1 --pid=$pid -f /dev/null`,
        )
      for (const [name, unit] of [
        [gateway, 'muster-coordinator'],
        [head, 'muster-agent'],
      ] as const) {
        const up = laptop.start('exec muster up --yes')
        await restarts(name, unit)
        // The next `up` starts the gateway, and the cloud agent the head.
        await site.lxc(['stop', '--force', '--project', 'cloud-a', name])
        await up.stop('SIGKILL')
      }
      await laptop.run('muster up --yes')
      expect(new Set(await readVersions(rig))).toEqual(new Set(['9.0.1']))
      expect(await listJobs(rig)).toBe(jobs)
    },
  },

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
