import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { previousRelease } from '../../releases/previous-release.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { allowForUpgrade, inInstance, listInstances } from '../instances.ts'
import { installPreviousRelease } from '../laptop.ts'
import { type ClusterRig, ssh, waitFor } from './cluster-rig.ts'

export const SLOWLY = { timeout: 5 * 60_000, interval: 2000 }

/** Lists the ID, state and start time of each job. A job that was requeued has another start time. */
export function listJobs({ laptop }: ClusterRig): Promise<string> {
  return laptop.run('ssh lab squeue --noheader --sort=i --format=%i,%T,%S')
}

/** Checks the running processes: the gateway's coordinator and cloud agent, and the VM agent of every other instance. */
export async function expectVersions(
  rig: ClusterRig,
  expected: { readonly gateway: string; readonly machines: string },
): Promise<void> {
  for (const { name, isGateway } of await listInstances(rig)) {
    for (const unit of isGateway ? ['muster-coordinator', 'muster-cloud-agent'] : ['muster-agent']) {
      const version = await inInstance(rig, name, `/proc/$(systemctl show -P MainPID ${unit})/exe --version`)
      expect(version, `${unit} on ${name}`).toBe(isGateway ? expected.gateway : expected.machines)
    }
  }
}

/** The first step of an upgrade. The head's context has a script that logs each run, and a job waits for `~/may-end`. */
export const OLD_CLUSTER: Steps<ClusterRig>[string] = {
  title: 'the previous release starts a cluster, and a job that keeps running',
  async run(rig) {
    const { site, laptop } = rig
    const { version } = await previousRelease()
    await installPreviousRelease(site, laptop)
    await laptop.run(`muster up --cloud cloud-a --cpus 2 --max-workers 2 --init
      muster context new --from slurm-head --out head.context
      sed -i -E 's,muster/slurm-head(@[0-9]+)?,./head.context,' lab.yaml`)
    const context = join(laptop.home, 'head.context')
    writeFileSync(context, `#!/bin/sh\necho run >>/var/log/script-runs\nexit 0\n\n${readFileSync(context, 'utf8')}`)
    await laptop.run('muster up --yes')
    await allowForUpgrade(rig)
    const job = 'touch /home/ada/started; until [ -e /home/ada/may-end ]; do sleep 1; done; echo survived >result.txt'
    await laptop.run(`mkdir running; cd running; muster run --detach --memory 100M -- sh -c '${job}'`)
    await ssh(rig, 'lab', waitFor('[ -e started ]'))
    await expectVersions(rig, { gateway: version, machines: version })
  },
}
