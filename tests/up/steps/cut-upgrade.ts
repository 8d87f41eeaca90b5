import { expect } from 'vitest'
import { CURRENT_VERSION } from '../../releases/previous-release.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { findInstance, inInstance } from '../instances.ts'
import { type ClusterRig, ssh } from './cluster-rig.ts'
import { expectVersions, listJobs, OLD_CLUSTER } from './old-cluster.ts'

/** An upgrade from the previous release that is interrupted twice. */
export const STEPS: Steps<ClusterRig> = {
  'old-cluster': OLD_CLUSTER,

  'power-cuts': {
    title: 'up carries on after a power cut of the gateway during its upgrade, and of the head during its trial',
    after: ['old-cluster'],
    async run(rig) {
      const { site, laptop } = rig
      const jobs = await listJobs(rig)
      await laptop.install()
      const restarts = (name: string, unit: string) =>
        inInstance(
          rig,
          name,
          `pid=$(systemctl show -P MainPID ${unit}); timeout 300 tail -s 0.1 --pid=$pid -f /dev/null`,
        )
      for (const [{ name }, unit] of [
        [await findInstance(rig, 'gateway'), 'muster-coordinator'],
        [await findInstance(rig, 'head-0'), 'muster-agent'],
      ] as const) {
        const up = laptop.start('exec muster up --yes')
        await restarts(name, unit)
        // The next `up` starts the gateway, and the cloud agent the head.
        await site.lxc(['stop', '--force', '--project', 'cloud-a', name])
        await up.stop('SIGKILL')
      }
      await laptop.run('muster up --yes')
      await expectVersions(rig, { gateway: CURRENT_VERSION, machines: CURRENT_VERSION })
      expect(await listJobs(rig)).toBe(jobs)
      expect(await ssh(rig, 'lab', 'cat /var/log/script-runs')).toBe('run')
    },
  },
}
