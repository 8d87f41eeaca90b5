import type { Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { runInInstance } from '../clouds/lxd/run-in-instance.ts'
import { startProgram } from '../program.ts'
import type { Bed } from './bed.ts'
import type { ClusterWorld } from './cluster-world.ts'

/** A machine of the cluster, as reported by its agent. */
export interface ClusterMachine extends MachineReport {
  readonly cloud: string
}

/** Returns a deployed cluster's machines, as reported by its agents. @param name - the cluster's name */
export async function machinesOf(
  { musterJson }: Pick<ClusterWorld, 'musterJson'>,
  name: string,
): Promise<readonly ClusterMachine[]> {
  const shown = JSON.parse(await musterJson('status', name, '--json')) as { deployment: Deployment }
  return shown.deployment.clouds.flatMap(({ name: cloud, machines }) =>
    machines.map((machine) => ({ ...machine, cloud })),
  )
}

/** Runs a shell command as root in a machine. @returns what it printed @throws when it fails */
export function runIn(
  bed: Bed,
  { cloud, instance = '' }: Pick<ClusterMachine, 'cloud' | 'instance'>,
  command: string,
): Promise<string> {
  return runInInstance({ folder: bed.folder, project: cloud, instance }, ['sh', '-c', command])
}

/** Sets the quota of a cloud, in machines of the usual size. */
export async function setQuota(bed: Bed, cloud: string, machines: number): Promise<void> {
  const limits = [`limits.instances=${machines}`, `limits.cpu=${machines}`, `limits.memory=${machines}GiB`]
  const { code, stderr } = await lxc(bed, ['project', 'set', cloud, ...limits])
  if (code !== 0) throw new Error(`cannot change the room of ${cloud}: ${stderr}`)
}

/** Variables by which `lxc` acts as an administrator of these clouds. */
export function lxcVariables({ folder }: Pick<Bed, 'folder'>): Readonly<Record<string, string>> {
  return { LXD_DIR: `${folder}/lxd`, LXD_CONF: `${folder}/lxc`, LC_ALL: 'C.UTF-8' }
}

/** Acts as an administrator of the clouds. */
export function lxc(bed: Bed, args: readonly string[], stdin = '') {
  return startProgram('lxc', args, { env: lxcVariables(bed), stdin }).ended
}
