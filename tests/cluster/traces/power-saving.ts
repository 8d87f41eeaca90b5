import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LxdCloud } from '../../clouds/lxd/lxd-clouds.ts'
import { until } from '../../until.ts'
import type { Bed } from '../bed.ts'
import { lxc } from '../machines.ts'
import { IDLE_SECONDS, MAX_WORKERS, type QueueCluster } from './queue-cluster.ts'

const HEAD = 'head'
/** Last octet of the head's address. */
const HEAD_HOST = '10'
/** Prefix of the workers' last octet, followed by the worker number from 1. */
const WORKER_HOSTS = '2'
/** The same size as the machines that Muster launches. */
const SIZE = { 'limits.cpu': '1', 'limits.memory': '512MiB' } as const

/**
 * Slurm configured as in its power saving guide: the head creates and deletes machines for CLOUD nodes through the
 * cloud's API. Rates are unlimited, and a deleted machine can return after 10 seconds instead of 30.
 */
const slurmConf = (subnet: string) => `ClusterName=peer
SlurmctldHost=${HEAD}(${subnet}.${HEAD_HOST})
SlurmUser=slurm
StateSaveLocation=/var/lib/slurm/slurmctld
SlurmdSpoolDir=/var/lib/slurm/slurmd
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
ProctrackType=proctrack/linuxproc
ReturnToService=2
TreeWidth=65533
ResumeProgram=/etc/slurm/resume.sh
SuspendProgram=/etc/slurm/suspend.sh
ResumeRate=0
SuspendRate=0
ResumeTimeout=300
SuspendTimeout=10
SuspendTime=${IDLE_SECONDS}
SlurmctldParameters=idle_on_node_suspend
SchedulerParameters=sched_interval=5
NodeName=worker-[1-${MAX_WORKERS}] NodeAddr=${subnet}.${WORKER_HOSTS}[1-${MAX_WORKERS}] CPUs=1 RealMemory=400 State=CLOUD
PartitionName=main Nodes=ALL Default=YES MaxTime=INFINITE State=UP
`

/** Starts the head in a cloud that has no other machines; they have the image that is called `image`. */
export async function startPowerSaving(bed: Bed, cloud: LxdCloud, image: string): Promise<QueueCluster> {
  const subnet = subnetOf(cloud)
  const act = async ([command = '', ...args]: readonly string[], stdin?: string) => {
    const { code, stdout, stderr } = await lxc(bed, [command, '--project', cloud.name, ...args], stdin)
    if (code !== 0) throw new Error(`lxc ${command} ended with ${code}: ${stderr}`)
    return stdout
  }
  const config = Object.entries({ ...SIZE, 'cloud-init.user-data': userData(headFiles(cloud, image)) })
  const options = config.flatMap(([key, value]) => ['--config', `${key}=${value}`])
  await act(['launch', image, HEAD, ...options, '--device', `eth0,ipv4.address=${subnet}.${HEAD_HOST}`])
  await until('the queue of Slurm', async () => {
    const { code } = await lxc(bed, ['exec', HEAD, '--project', cloud.name, '--', 'sinfo'])
    return code === 0 || undefined
  })
  return {
    head: HEAD,
    onHead: (script) => act(['exec', HEAD, '--', 'sh'], script),
    async [Symbol.asyncDispose]() {
      const machines = await act(['list', '--format', 'csv', '--columns', 'n'])
      await act(['delete', '--force', ...machines.trim().split('\n')])
    },
  }
}

/**
 * A worker's files. A container has its host's uptime, but Slurm waits for a node that booted after it was requested.
 * With `-b`, slurmd reports a fresh boot.
 */
const workerFiles = (subnet: string) => {
  return { '/etc/slurm/slurm.conf': slurmConf(subnet), '/etc/default/slurmd': 'SLURMD_OPTIONS=-b\n' }
}

/** Files of the head. */
function headFiles(cloud: LxdCloud, image: string): Readonly<Record<string, string>> {
  const programs = ['resume.sh', 'suspend.sh', 'cloud.sh']
  const subnet = subnetOf(cloud)
  return {
    '/etc/slurm/slurm.conf': slurmConf(subnet),
    '/etc/slurm/cloud.pem': readFileSync(cloud.credentials, 'utf8'),
    '/etc/slurm/machine.json': JSON.stringify({
      name: 'NODE',
      source: { type: 'image', alias: image },
      config: { ...SIZE, 'cloud-init.user-data': userData(workerFiles(subnet)) },
      devices: {
        eth0: { type: 'nic', name: 'eth0', network: cloud.name, 'ipv4.address': `${subnet}.${WORKER_HOSTS}NUMBER` },
      },
    }),
    ...Object.fromEntries(
      programs.map((name) => [
        `/etc/slurm/${name}`,
        readFileSync(join(import.meta.dirname, 'power-saving', name), 'utf8'),
      ]),
    ),
    '/etc/slurm/cloud.env': `ENDPOINT=${cloud.url}\nPROJECT=${cloud.name}\n`,
  }
}

/** The files are written before Slurm's services start, so no reload is needed. */
function userData(files: Readonly<Record<string, string>>): string {
  const written = Object.entries(files).map(([path, content]) => {
    const isPublic = path.endsWith('.conf') || path.startsWith('/etc/default/')
    const permissions = path.endsWith('.sh') ? '0700' : '0600'
    return { path, content, ...(isPublic ? {} : { owner: 'slurm:slurm', permissions }) }
  })
  return `#cloud-config\n${JSON.stringify({ write_files: written })}`
}

/** Returns the first three octets of the cloud's subnet. The gateway serves the cloud's API. */
function subnetOf({ url }: LxdCloud): string {
  return new URL(url).hostname.replace(/\.\d+$/, '')
}
