import { lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { expect, vi } from 'vitest'
import { sharedHomeOf, shareHomeFolder } from '../../cluster/shared-folder.ts'
import { CURRENT_VERSION } from '../../releases/previous-release.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { allowForUpgrade, runOn } from '../instances.ts'
import { installPreviousRelease } from '../laptop.ts'
import { type ClusterRig, ssh, waitFor } from './cluster-rig.ts'
import { startLendable } from './lending.ts'
import { listJobs, SLOWLY } from './old-cluster.ts'
import { addHomeNetwork } from './own-workers.ts'

const NODE = 'worker-own-0'

const versionOf = (unit: string) => `/proc/$(systemctl show -P MainPID ${unit})/exe --version`

/** The upgrade of everything that own machines add to a cluster. */
export const STEPS: Steps<ClusterRig> = {
  'own-upgrade': {
    title: "up upgrades the gateway's second agent, its installer, a lent machine and its worker, under a job",
    needs: ['workstations'],
    async run(rig) {
      const { stack, site, laptop } = rig
      await installPreviousRelease(site, laptop)
      // A head in a container cannot serve NFS.
      await shareHomeFolder(site, true)
      await laptop.run(`muster up --cloud cloud-a --cpus 1 --max-workers 1 --init
        sed -i 's/^home:.*/home: { mounted: true }/' lab.yaml; muster up --yes`)
      await allowForUpgrade(rig)
      const [installer] = /curl .* \| sudo sh/.exec(await laptop.run('muster pair --cluster lab --yes')) ?? ['false']
      const machine = await startLendable(stack, addHomeNetwork(rig, 1), sharedHomeOf(site))
      const pin = lastPin(await machine.must(installer.replace('sudo ', '')))
      await laptop.run(`muster pair ${pin} --cluster lab --yes`)
      const submit = `sbatch --nodelist=${NODE} --wrap 'touch started; sleep infinity'`
      const job = /\d+/.exec(await ssh(rig, 'lab', `${submit}; ${waitFor('[ -e started ]')}`))?.[0]
      const jobs = await listJobs(rig)

      await laptop.install()
      await laptop.run('muster up --yes')
      const onGateway = `${versionOf('muster-own-agent')}; /opt/muster/dist/sha256/* --version`
      expect(await runOn(rig, 'gateway', onGateway)).toBe(`${CURRENT_VERSION}\n${CURRENT_VERSION}`)
      // The command runs the version that has passed its trial.
      const onMachine = `${versionOf('muster-agent')}; muster-agent --version`
      await vi.waitFor(
        async () => expect(await machine.must(onMachine)).toBe(`${CURRENT_VERSION}\n${CURRENT_VERSION}`),
        SLOWLY,
      )
      expect(await listJobs(rig)).toBe(jobs)
      const next = `scancel ${job}; timeout 300 srun --nodelist=${NODE} sudo muster-agent --version`
      expect(await ssh(rig, 'lab', next)).toBe(CURRENT_VERSION)
      expect(await laptop.run('muster status')).not.toContain('offline')
    },
  },
}
