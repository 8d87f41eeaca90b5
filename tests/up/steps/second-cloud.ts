import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NetworkStatus } from '@muster/clusters/status/network-status.ts'
import { HOST } from '@muster/packaging/architecture.ts'
import { hostNodeBinary } from '@muster/packaging/node-binary.ts'
import { expect } from 'vitest'
import { shareHomeFolder } from '../../cluster/shared-folder.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import { findInstance, inCloud, runOn } from '../instances.ts'
import { type ClusterRig, hostKey, LONG, listCreated, ssh, waitFor } from './cluster-rig.ts'
import { FAR_PORT, listOpenPorts } from './strict-rig.ts'

const [NEAR, FAR] = ['worker-cloud-a-0', 'worker-cloud-b-0']

/** The cluster is taken down, comes back on two clouds, and is deleted for good. */
export const STEPS: Steps<ClusterRig> = {
  'impossible-home': {
    title: 'a smaller home is refused, and so is a cloud that could not get the home',
    after: ['up'],
    async run(rig) {
      const { laptop } = rig
      await laptop.run("sed 's/sizeGiB: 50/sizeGiB: 10/' lab.yaml > smaller.yaml")
      for (const option of ['--dry-run', '--yes'])
        await expect(laptop.run(`muster up smaller.yaml ${option}`)).rejects.toThrow('cannot shrink')
      await laptop.run('rm smaller.yaml')
      await expect(laptop.run('muster up --add-cloud cloud-b --yes')).rejects.toThrow(
        'cannot serve the home to cloud-b',
      )
      expect(await listCreated(rig)).not.toContain('profile cloud-b')
    },
  },

  down: {
    title: 'down does not wait for a running job, and leaves only the volume',
    // The next step looks for the shared files, which cannot be written any later.
    after: ['share'],
    async run(rig) {
      const { laptop } = rig
      await ssh(
        rig,
        'lab',
        `sbatch --begin=now+1day --wrap true; sbatch --wrap 'touch last-job; sleep 1d'; ${waitFor('[ -e last-job ]')}`,
      )
      expect(await laptop.run('muster down --yes 2>&1')).toMatch(
        /2 jobs of ada will be canceled.*lab has cost.*lab\.home/s,
      )
      expect(await listCreated(rig)).toEqual(['volume cloud-a'])
    },
  },

  'two-clouds': {
    title: 'up, started twice at once, brings back the users, their files and the old jobs, and adds a cloud',
    after: ['share', 'down'],
    async run(rig) {
      const { site, laptop } = rig
      await shareHomeFolder(site)
      await laptop.run("sed -i 's/^home:.*/home: { mounted: true }/' lab.yaml")
      const up = () => laptop.run('muster up --yes 2>&1')
      const output = (await Promise.all([up(), up()])).join()
      expect(output).not.toContain('The plan has changed')
      expect(output).toContain('are still valid')
      expect(await ssh(rig, 'emmy', 'id -un')).toBe('emmy')
      expect(await laptop.run('muster cluster cost lab')).toContain('former-gateway')
      // The gateway, the head and the early worker.
      expect((await listCreated(rig)).filter((kind) => kind.startsWith('instance'))).toHaveLength(3)
      // This gateway cannot download Node.js, and the laptop has a copy from before.
      const programs = `.local/state/muster/programs/${HOST}`
      await laptop.run(`mkdir -p ${programs}`)
      copyFileSync(hostNodeBinary(), join(laptop.home, programs, 'node'))
      const progress = await laptop.run(
        `npm_config_registry=http://127.0.0.1:1 muster up --add-cloud cloud-b --set host_port=${FAR_PORT} --yes 2>&1`,
      )
      expect(progress).toMatch(/could not download.*Uploading muster-cloud-agent with Node.js/s)
      expect(progress).toContain('opens ports for other clouds')
      expect(progress).toMatch(/only when\s+cloud-a\s+is\s+full/)
      // ssh, the coordinator, two mesh nodes on the gateway, and the one on the head.
      expect(listOpenPorts(rig)).toHaveLength(5)
      await expect(laptop.run('muster up --ports closed --yes')).rejects.toThrow('needs its ports')
      expect(await ssh(rig, 'lab', 'sudo stat -c "%U %u" /srv/home/home/emmy/log')).toBe(`emmy ${rig.first.uid}`)
      expect(await ssh(rig, 'lab', 'sudo cat /srv/home/home/shared/notes/all')).toBe('ada\nemmy')
      const history = `sudo sacct --jobs=${rig.first.job} --allocations --noheader --parsable2 --format=User,State`
      expect(await ssh(rig, 'lab', history)).toBe('emmy|COMPLETED')
      expect(await ssh(rig, 'lab', 'squeue --noheader --states=PENDING,RUNNING')).toBe('')
      expect(await hostKey(rig)).toBe(rig.first.hostKey)
    },
  },

  'reboot-gateway': {
    title: 'after a reboot of the gateway, logins work even without the cloud agent',
    after: ['two-clouds'],
    async run(rig) {
      await runOn(rig, 'gateway', 'systemctl disable muster-cloud-agent')
      await inCloud(rig, 'restart', (await findInstance(rig, 'gateway')).name)
      expect(await until('a login', () => ssh(rig, 'lab', 'hostname').catch(() => undefined), LONG)).toBe('head-0')
      await runOn(rig, 'gateway', 'systemctl enable --now muster-cloud-agent')
    },
  },

  'stop-coordinator': {
    title: 'with the coordinator dead, jobs run in both clouds, and status says what ssh and the clouds know',
    after: ['two-clouds'],
    async run(rig) {
      const { laptop } = rig
      await runOn(rig, 'gateway', 'systemctl stop muster-coordinator')
      // Slurm learns of an added cloud at the head's next poll, which may be a few seconds after `up`.
      await ssh(rig, 'lab', waitFor('scontrol --future show nodes | grep -q Features=cloud-b'))
      // The second job keeps the worker from reaching its idle timeout before the next step.
      const runIn = (cloud: string) =>
        ssh(
          rig,
          'lab',
          `sbatch --quiet --wait --constraint=${cloud} --output=${cloud} --wrap hostname >/dev/null; cat ${cloud}
           sbatch --constraint=${cloud} --job-name=keep-busy --wrap 'sleep 1d' >/dev/null`,
        )
      expect(await Promise.all([runIn('cloud-a'), runIn('cloud-b')])).toEqual([NEAR, FAR])
      const { code, stdout } = await laptop.start('muster status').ended
      expect(code).toBe(69)
      expect(stdout).toMatch(/"ssh lab" works.*cloud-a +gateway +running.*cloud-b +machine +running/s)
      await expect(laptop.run('muster doctor')).rejects.toThrow('The first thing that fails is the gateway')
      await runOn(rig, 'gateway', 'systemctl start muster-coordinator')
    },
  },

  network: {
    title: 'the workers reach each other by name across the clouds',
    after: ['stop-coordinator'],
    async run(rig) {
      const { laptop } = rig
      expect(await ssh(rig, `${NEAR}.lab`, `timeout 60 bash -c 'head -n 1 < /dev/tcp/${FAR}/22'`)).toMatch(/^SSH-2\.0-/)
      const findLink = async () => {
        const { code, stdout } = await laptop.start('muster status --network --json').ended
        const links = code === 0 ? (JSON.parse(stdout) as NetworkStatus).links : []
        return links.find(({ clouds, mtu }) => clouds.join() === 'cloud-a,cloud-b' && mtu !== undefined)
      }
      expect(await until('the path to be measured', findLink, LONG)).toMatchObject({ latencyMs: expect.any(Number) })
      await ssh(rig, 'lab', 'scancel --name=keep-busy')
    },
  },

  'delete-all': {
    title: 'down removes both gateways, and deleting the volume leaves nothing',
    after: ['two-clouds'],
    async run(rig) {
      const { site, laptop, before } = rig
      await expect(laptop.run('muster down --cloud cloud-b --yes')).rejects.toThrow('not only on cloud-b')
      await laptop.run('muster down --yes')
      await expect(laptop.run('muster volume delete lab.home --cloud cloud-a --yes')).rejects.toThrow('--delete-data')
      await laptop.run('muster volume delete lab.home --cloud cloud-a --yes --delete-data')
      expect(await site.inventory()).toEqual(before)
    },
  },
}
