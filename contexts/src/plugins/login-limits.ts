import { layoutOf } from '../distributions/distributions.ts'
import { CLUSTER_ORIGIN, textFile } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'

const UNIT = 'muster-login-limits'
const UNITS = '/etc/systemd/system'
/** Memory that stays free for the kernel, the agent, the queue and its database: this much, or a quarter if that is more. */
const MIN_RESERVED_MIB = 640
/** Processes and threads of one user on a shared head. */
const MAX_TASKS = 4096
/** Services that run users' commands outside a login session. */
const SCHEDULERS = ['cron', 'crond', 'atd']

/**
 * Plans the limits on the memory, processes and CPU time that a cluster's users can take on its head, each and together.
 * @param unit - a service that runs jobs on the head
 */
export function planLoginLimits({ cluster, memoryMiB, os }: InstanceFacts, unit?: string): readonly Resource[] {
  if (cluster?.users === undefined) return []
  const all = Math.round(Math.max(memoryMiB / 3, memoryMiB - Math.max(MIN_RESERVED_MIB, memoryMiB / 4)))
  const each = cluster.users.length > 1 ? Math.round((all * 2) / 3) : all
  // With a weight, a user's CPU time does not grow with the number of his processes.
  const shared = cluster.users.length > 1 ? `TasksMax=${MAX_TASKS}\nCPUWeight=100\n` : ''
  const service = (mib: number) => `[Service]\nMemoryMax=${mib}M\nOOMPolicy=continue\n`
  const dropIn = (unit: string) => `${UNITS}/${unit}.d/50-muster-memory.conf`
  const files = new Map([
    [dropIn('user.slice'), `[Slice]\nMemoryMax=${all}M\n`],
    [dropIn('user-.slice'), `[Slice]\nMemoryMax=${each}M\n${shared}`],
    ...SCHEDULERS.map((name) => [dropIn(`${name}.service`), `${service(each)}${shared}Slice=user.slice\n`] as const),
    // On an image without pam_systemd, all sessions stay in this unit.
    [dropIn(`${layoutOf(os).sshUnit}.service`), service(all)],
    ...(unit === undefined ? [] : [[dropIn(`${unit}.service`), service(all)] as const]),
    [`${UNITS}/${UNIT}.service`, renderUnit(all)],
  ])
  return [
    ...Array.from(files, ([path, text]) => textFile(path, text)),
    { kind: 'service', unit: UNIT, restartOn: [...files.keys()], stage: 'late', origin: CLUSTER_ORIGIN },
  ]
}

/** Files in memory count against the limits, and outlast their session. They must leave room to log in and delete them. */
function renderUnit(allMiB: number): string {
  const shrink = (path: string, mib: number) =>
    `ExecStart=-/bin/sh -c '! findmnt -t tmpfs ${path} >/dev/null || mount -o remount,size=${Math.round(mib)}M,nr_inodes=64k ${path}'`
  return `[Unit]
Description=Limits on the memory of the cluster's users

[Service]
Type=oneshot
RemainAfterExit=yes
${shrink('/tmp', allMiB / 3)}
${shrink('/dev/shm', allMiB / 8)}
# A service moves to another slice only when it starts.
ExecStart=-/bin/sh -c 'systemctl --no-block try-restart ${SCHEDULERS.join(' ')} 2>/dev/null'

[Install]
WantedBy=multi-user.target
`
}
