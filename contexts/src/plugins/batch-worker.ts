import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { textFile } from '../resources/cluster-setup.ts'
import type { Resource, ServiceResource } from '../resources/resource.ts'
import type { KeySchema } from '../sections/schema.ts'

/** The keys that every batch system has, for what its jobs need of a machine. */
export const JOB_KEYS: readonly KeySchema[] = [
  {
    key: 'build_tools',
    type: 'boolean',
    description:
      'Whether to install `cc`, `c++`, `make`, `git` and `python3 -m venv` on first use. It is on by default in a cluster with users.',
    example: 'off',
  },
  {
    key: 'user_namespaces',
    type: 'boolean',
    description:
      "Whether a worker lifts Ubuntu's restriction of user namespaces, which jobs need for containers. It is on by default in a cluster with users.",
    example: 'off',
  },
]

/**
 * Exists while the VM agent drains this machine, also across reboots. A worker's daemon that starts meanwhile takes no
 * jobs. It has one line in HTCondor's syntax, which sets `DRAINING_SETTING`.
 */
export const DRAINING_FILE = '/var/lib/muster-draining'
export const DRAINING_SETTING = 'MUSTER_DRAINING'

/** Stops a worker from taking jobs, and signals and requeues those that run there. The VM agent also runs it. */
export function requeueScriptOf(unit: string): string {
  return `/usr/local/lib/muster-requeue-${unit}`
}

/** Covers the 45 seconds that a job may get to save its work. OpenStack cuts the power after 60. */
const REQUEUE_TIMEOUT_SECONDS = 55

/** How one batch system gives up a worker's jobs. */
export interface RequeueCommands {
  /** Shell commands. They are repeated until they have succeeded. */
  readonly requeue: string
  /** A shell condition. */
  readonly hasJobs: string
  /** More units that must stay up until the jobs have ended. */
  readonly units?: readonly string[]
}

/** In a cluster, a worker's daemon starts only once everything else is set up, because it takes jobs at once. */
export function afterSetup(service: ServiceResource, cluster: MachineSetup | undefined): ServiceResource {
  return cluster === undefined ? service : { ...service, stage: 'last' }
}

/**
 * Plans a unit that requeues the jobs at the beginning of a shutdown. Otherwise systemd would terminate them, and a job
 * that saves a checkpoint and exits with 0 would count as completed.
 */
export function planRequeue(
  { unit, origin }: Pick<ServiceResource, 'unit' | 'origin'>,
  { requeue, hasJobs, units = [] }: RequeueCommands,
): readonly Resource[] {
  const name = `muster-requeue-${unit}.service`
  const script = `requeue() {
${requeue.replace(/^/gm, '  ')}
}
deadline=$(($(date +%s) + ${REQUEUE_TIMEOUT_SECONDS}))
is_waiting() { ${hasJobs} && [ "$(date +%s)" -lt $deadline ]; }
until requeue; do is_waiting || exit 1; sleep 1; done
while is_waiting; do sleep 0.5; done
`
  const service = `[Unit]
Description=Requeue this worker's jobs before it shuts down
# Units stop in reverse order.
After=${[`${unit}.service`, 'muster-agent.service', 'network-online.target', 'remote-fs.target', 'autofs.service', ...units].join(' ')}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=/bin/sh ${requeueScriptOf(unit)}
`
  return [
    textFile(requeueScriptOf(unit), script),
    textFile(`/etc/systemd/system/${name}`, service),
    textFile(`/etc/systemd/system/${unit}.service.d/muster-requeue.conf`, `[Unit]\nWants=${name}\n`),
  ].map((file) => ({ ...file, origin }))
}
