import { expect } from 'vitest'
import { until } from '../../until.ts'
import type { Laptop } from '../laptop.ts'
import { type ClusterRig, LONG } from './cluster-rig.ts'

/** The cloud of the cluster, and the other one. */
export const [HOME, OTHER] = ['cloud-a', 'cloud-b']

/** What the loss of a gateway must not change. */
export interface Workload {
  /** The names of the cluster's instances and volumes. */
  readonly resources: readonly string[]
  /** One line for each running job. */
  readonly jobs: string
}

/** Lists a project's instances or volumes: the gateway's own, with its ID, and those of the cluster. */
export async function list(rig: ClusterRig, cloud: string, kind: 'instances' | 'storage-pools/default/volumes/custom') {
  const rows: { name: string; config: object }[] = JSON.parse(
    await rig.site.lxc(['query', `/1.0/${kind}?recursion=1&project=${cloud}`]),
  )
  const named = rows.map(({ name, config }) => ({
    name,
    id: /"(gw[0-9a-f]{10})own"/.exec(JSON.stringify(config))?.[1],
  }))
  return { gateway: named.find(({ id }) => id), cluster: named.filter(({ id }) => !id).map(({ name }) => name) }
}

async function clusterResources(rig: ClusterRig): Promise<readonly string[]> {
  const lists = [await list(rig, HOME, 'instances'), await list(rig, HOME, 'storage-pools/default/volumes/custom')]
  return lists.flatMap(({ cluster }) => cluster).toSorted()
}

/** Deletes a cloud's gateway behind Muster's back. */
export async function loseInstance(rig: ClusterRig, cloud: string): Promise<void> {
  await rig.site.lxc([
    'delete',
    '--force',
    '--project',
    cloud,
    `${(await list(rig, cloud, 'instances')).gateway?.name}`,
  ])
}

/** Deletes a cloud's gateway and its state. */
export async function loseInstanceAndVolume(rig: ClusterRig, cloud: string): Promise<void> {
  await loseInstance(rig, cloud)
  const { gateway } = await list(rig, cloud, 'storage-pools/default/volumes/custom')
  await rig.site.lxc(['storage', 'volume', 'delete', '--project', cloud, 'default', `${gateway?.name}`])
}

/** The ID, start time and node of each running job. A job that was requeued has another start time. */
const runningJobs = (computer: Laptop) => computer.run('ssh lab squeue -h -t running -o %i,%S,%N')

/** Waits until a job runs. @returns the running jobs, as in `Workload` */
export function waitForJob(computer: Laptop): Promise<string> {
  return until('the job to start', async () => (await runningJobs(computer)) || undefined, LONG)
}

/** Takes a snapshot for `expectUndisturbed`. */
export async function readWorkload(rig: ClusterRig): Promise<Workload> {
  return { resources: await clusterResources(rig), jobs: await waitForJob(rig.laptop) }
}

/** Checks that the cluster is managed again, and has the same machines, jobs and files. */
export async function expectUndisturbed(rig: ClusterRig, { resources, jobs }: Workload): Promise<void> {
  const isReady = async () => /^worker-\S+ +\S+ +ready/m.test(await rig.laptop.run('muster status lab')) || undefined
  await until('a worker to be ready', isReady)
  expect(await runningJobs(rig.laptop)).toBe(jobs)
  expect(await rig.laptop.run('ssh lab cat thesis')).toBe('draft')
  expect(await clusterResources(rig)).toEqual(resources)
}
