import { queryProject, runInInstance } from '../clouds/lxd/run-in-instance.ts'
import type { Site } from './site.ts'

/** An instance, as LXD reports it. */
export interface Instance {
  readonly name: string
  readonly isRunning: boolean
  readonly isGateway: boolean
  /** The ID of the gateway that it is. */
  readonly gateway: string | undefined
  readonly cpus: number
}

interface Row {
  readonly name: string
  readonly status?: string
  readonly config: Readonly<Record<string, string>>
}

interface OnSite {
  readonly site: Site
}

/** Runs `lxc` on the first cloud. */
export function inCloud({ site }: OnSite, command: string, ...args: readonly string[]): Promise<string> {
  return site.lxc([command, '--project', 'cloud-a', ...args])
}

async function listRows({ site }: OnSite, path: string) {
  const rows = await queryProject({ folder: site.folder, project: 'cloud-a' }, `/1.0/${path}?recursion=1`)
  return (rows as readonly Row[]).map((row) => ({
    ...row,
    gateway: /"(gw\w{10})own"/.exec(JSON.stringify(row.config))?.[1],
  }))
}

/** Lists the instances of the first cloud. */
export async function listInstances(rig: OnSite): Promise<readonly Instance[]> {
  return (await listRows(rig, 'instances')).map(({ name, status, config, gateway }) => ({
    name,
    isRunning: status === 'Running',
    isGateway: gateway !== undefined,
    gateway,
    cpus: Number(config['limits.cpu']),
  }))
}

/** Lists the volumes of the first cloud. A gateway's state volume has its ID in `gateway`. */
export function listVolumes(rig: OnSite) {
  return listRows(rig, 'storage-pools/default/volumes/custom')
}

/** Finds `gateway`, or a running machine by its host name, without asking Muster. */
export async function findInstance(rig: OnSite, machine: string): Promise<Instance> {
  const others: string[] = []
  for (const one of await listInstances(rig)) {
    const name = one.isGateway ? 'gateway' : await hostNameOf(rig, one)
    if (name === machine) return one
    others.push(name)
  }
  throw new Error(`the cloud has no ${machine}, but only: ${others.join('; ')}`)
}

/** Returns the host name of an instance, or says why it cannot be read. */
export function hostNameOf(rig: OnSite, { name }: Instance): Promise<string> {
  return inInstance(rig, name, 'uname -n').catch((error: unknown) => `${name}, which does not answer (${error})`)
}

/** Runs a script as root in an instance of the first cloud. */
export async function inInstance({ site }: OnSite, instance: string, script: string): Promise<string> {
  return (await runInInstance({ folder: site.folder, project: 'cloud-a', instance }, ['sh', '-ec', script])).trim()
}

/** Runs a script as root on `gateway` or another machine, through the cloud. */
export async function runOn(rig: OnSite, machine: string, script: string): Promise<string> {
  return await inInstance(rig, (await findInstance(rig, machine)).name, script)
}

/** The rig's disks may be on a tmpfs, where a second version's executables would count against the gateway's memory. */
export async function allowForUpgrade(rig: OnSite): Promise<void> {
  await inCloud(rig, 'config', 'set', (await findInstance(rig, 'gateway')).name, 'limits.memory=2GiB')
}
