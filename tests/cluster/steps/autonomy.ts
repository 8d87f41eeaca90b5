import { workerLimit } from '@muster/clusters/definition/surge.ts'
import type { StoredCatalog } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect } from 'vitest'
import { routerOf } from '../../clouds/lxd/private-networks.ts'
import { inNamespace } from '../../rig/namespaces.ts'
import type { Steps } from '../../scenario/step-runner.ts'
import { until } from '../../until.ts'
import { gatewayOf } from '../bed.ts'
import { runIn, setQuota } from '../machines.ts'
import { shareHomeFolder } from '../shared-folder.ts'
import { deployBatch, MAX_WORKERS, submitArray, waitUntilAllWork } from './batch.ts'
import { findHead, LONG, listMachines, type Machine, onHead, type TeamRig } from './team-rig.ts'

/** The number of tasks in the array `long`. They run until a file appears, for their worker or for all. */
export const TASKS = 12
/** The head and two workers. */
const QUOTA_IN_A = 3

/** Stops, pauses or deletes a machine without notifying it or its agent. */
async function strike(rig: TeamRig, action: 'stop' | 'pause' | 'delete', machine: Machine | undefined): Promise<void> {
  if (machine?.instance === undefined) throw new Error('there is no such machine')
  const force = action === 'pause' ? [] : ['--force']
  await rig.clouds.lxc([action, machine.instance, '--project', machine.cloud, ...force])
  rig.lost.push({ name: machine.name, at: systemClock.now() })
}

/** The cluster grows, heals and moves a worker, although its coordinator was killed before the first job. */
export const STEPS: Steps<TeamRig> = {
  deploy: {
    title: 'without jobs, both clouds together launch one early worker, and then only the head remains',
    async run(rig) {
      await shareHomeFolder(rig.clouds)
      await setQuota(rig.bed, 'cloud-a', QUOTA_IN_A)
      await deployBatch(rig, 'spring')
      // With this short idle timeout, the worker may be gone before the head is ready.
      await until('no worker', async () => (await listMachines(rig, 'worker')).length === 0 || undefined, LONG)
      expect((await listMachines(rig)).map(({ name }) => name)).toEqual(['head-0'])
      const events = await rig.world.musterJson('cluster', 'events', 'batch')
      expect(events.match(/worker-\S+(?= +was created)/g), events).toEqual(['worker-cloud-a-0'])
      // The next step depends on it: while the worker still counts, its place would go to the second cloud.
      const isFreed = async () => {
        const { catalog } = JSON.parse(
          await rig.world.musterJson('cloud', 'show', 'cloud-a', '--json'),
        ) as StoredCatalog
        return catalog.quota.instances === QUOTA_IN_A - 1 || undefined
      }
      await until("the worker's quota to be free", isFreed, LONG)
    },
  },

  overflow: {
    title: 'without the coordinator, jobs launch workers, in the second cloud once the first is full',
    after: ['deploy'],
    async run(rig) {
      await rig.world.coordinator.kill()
      await submitArray(rig, 'long', TASKS, 'until [ -e go ] || [ -e go-$SLURMD_NODENAME ]; do sleep 1; done')
      const workers = await waitUntilAllWork(rig, 'long')
      expect(workers.map(({ cloud }) => cloud)).toEqual(['cloud-a', 'cloud-a', 'cloud-b', 'cloud-b'])
    },
  },

  'reset-nat': {
    title: 'workers with the same private address stay reachable when the routers forget their NAT mappings',
    after: ['overflow'],
    async run(rig) {
      const workers = await listMachines(rig, 'worker')
      expect(new Set(workers.flatMap(({ addresses }) => addresses)).size).toBeLessThan(workers.length)
      // Masquerading drops an interface's connections when it goes down.
      const restart =
        'route=$(ip route show default); ip link set uplink down; ip link set uplink up; ip route replace $route'
      for (const { name } of rig.bed.clouds) inNamespace(routerOf(gatewayOf(rig.bed), name), restart)
      for (const { name } of workers)
        expect(await onHead(rig, `timeout 120 bash -c 'head -n 1 < /dev/tcp/${name}/22'`)).toMatch(/^SSH-2\.0-/)
    },
  },

  'lose-workers': {
    title: 'workers that are killed or frozen are replaced',
    after: ['overflow'],
    async run(rig) {
      const workers = await listMachines(rig, 'worker')
      await Promise.all([strike(rig, 'stop', workers.at(-1)), strike(rig, 'pause', workers.at(-2))])
      await waitUntilAllWork(rig, 'long')
    },
  },

  'lose-head': {
    title: 'a lost head is replaced onto its volume, with its queue, and forgets a worker that was lost with it',
    after: ['overflow'],
    async run(rig) {
      // Slurm saves its state seconds after a change, and a job that has started since then would run again.
      await onHead(
        rig,
        `scontrol update JobId=$(squeue --noheader --states=RUNNING --format=%i | head -n 1) Comment=is-saved
        state="$(scontrol show config | sed -n 's/^StateSaveLocation *= //p')/job_state"
        timeout 120 sh -c "until grep -qa is-saved $state; do sleep 1; done"`,
      )
      const victims = [await findHead(rig), (await listMachines(rig, 'worker')).at(-1)]
      await Promise.all(victims.map((machine) => strike(rig, 'delete', machine)))
      await waitUntilAllWork(rig, 'long')
      expect(await onHead(rig, 'squeue --noheader --array | wc -l')).toBe(`${TASKS}`)
    },
  },

  'move-worker': {
    title: 'a worker that requests a move is first replaced in the other cloud, and leaves when its job has ended',
    after: ['overflow'],
    async run(rig) {
      const [mover] = await listMachines(rig, 'worker')
      if (mover === undefined) throw new Error('there is no worker')
      await runIn(rig.bed, mover, 'muster-agent move --reason "disk errors"')
      const phase = async () => (await listMachines(rig)).find(({ instance }) => instance === mover.instance)?.phase
      await until('it to drain', async () => (await phase()) === 'draining' || undefined, LONG)
      const others = (await listMachines(rig, 'worker')).filter((one) => one.phase === 'joined')
      expect(others.map(({ cloud }) => cloud)).toEqual(['cloud-a', 'cloud-b', 'cloud-b', 'cloud-b'])
      const isClosed = async () => (await onHead(rig, `sinfo -h -n ${mover.name} -o %T`)).includes('drain') || undefined
      await until('Slurm to drain it', isClosed, LONG)
      await onHead(rig, `touch /home/alice/go-${mover.name}`)
      await until('it to go', async () => (await phase()) === undefined || undefined, LONG)
      await onHead(rig, `rm /home/alice/go-${mover.name}`)
      expect(rig.mostWorkers).toBe(workerLimit(MAX_WORKERS))
    },
  },
}
