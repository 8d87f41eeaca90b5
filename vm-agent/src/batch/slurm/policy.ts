import { digestText } from '@muster/contexts/context/digest.ts'
import type { QueueDeps } from '../batch-system.ts'
import { decodeHostlist } from './hostlist.ts'
import { NO_USER_LIMITS, parseUserLimits, type UserLimits } from './user-limits.ts'

/** What an administrator has decided about where and when jobs run. */
export interface SchedulingPolicy {
  /** By name. `nodes` is absent if the partition has all of them. */
  readonly partitions: ReadonlyMap<string, { readonly qos: string; readonly nodes?: readonly string[] }>
  /** The nodes of current and future reservations, except of those for the whole cluster. */
  readonly reservedNodes: ReadonlySet<string>
  /** The reservations for the whole cluster, which also cover new workers: the milliseconds until they start, by name. */
  readonly clusterReservations: ReadonlyMap<string, number>
  /** Groups of nodes, and how many of each are exempt from the idle timeout: `SuspendExcNodes` and `SuspendExcParts`. */
  readonly keptNodes: readonly { readonly names: readonly string[]; readonly count: number }[]
  readonly limits: UserLimits
  /** False if `SelectTypeParameters` lacks memory, so that jobs do not compete for it. */
  readonly countsMemory: boolean
  /** Changes with any setting, but not with the workers or their use. */
  readonly digest: string
}

export const DEFAULT_POLICY: SchedulingPolicy = {
  partitions: new Map(),
  reservedNodes: new Set(),
  clusterReservations: new Map(),
  keptNodes: [],
  limits: NO_USER_LIMITS,
  countsMemory: true,
  digest: '',
}

/** What `scontrol show` prints for each part of the policy. */
export type PolicyTexts = Readonly<Record<'config' | 'partitions' | 'reservations' | 'limits', string>>

/** Maximum age of the policy while jobs are pending. */
const MAX_AGE_MS = 15_000
/** The same without pending jobs, when it only decides which idle workers are kept. */
const MAX_QUIET_AGE_MS = 25_000
/** The fields that an administrator sets. The others follow the workers and the jobs. */
const SETTINGS =
  /(?:^|[ {])(?:Allow|Deny|Max|Min|Grp|Over|Exclusive|State|NodeSets|QoS|Flags|Users|Accounts|StartTime|EndTime)\w*=\S*/gm

/** Returns the policy, from a short-lived cache. @throws {QueueError} no-queue */
export type ReadPolicy = (hasPendingJobs: boolean, signal: AbortSignal) => Promise<SchedulingPolicy>

/** Creates `ReadPolicy`. It asks only slurmctld, so it works while the database is down. */
export function createPolicyReader({ clock, run }: QueueDeps): ReadPolicy {
  let last = { policy: DEFAULT_POLICY, readAt: Number.NEGATIVE_INFINITY, hadPendingJobs: false }
  return async (hasPendingJobs, signal) => {
    // The first job may follow a change at once.
    const maxAgeMs = hasPendingJobs ? (last.hadPendingJobs ? MAX_AGE_MS : 0) : MAX_QUIET_AGE_MS
    last.hadPendingJobs = hasPendingJobs
    if (clock.monotonic() - last.readAt < maxAgeMs) return last.policy
    const show = (...args: readonly string[]) =>
      run(['scontrol', '--all', '--oneliner', 'show', ...args], signal, { environment: { SLURM_TIME_FORMAT: '%s' } })
    const [config, partitions, reservations] = await Promise.all([
      show('config'),
      show('partitions'),
      show('reservations'),
    ])
    const limits = /^AccountingStorageEnforce *=.*limits/m.test(config)
      ? await show('assoc_mgr', 'flags=assoc,qos')
      : ''
    last = {
      ...last,
      policy: parsePolicy({ config, partitions, reservations, limits }, clock.now()),
      readAt: clock.monotonic(),
    }
    return last.policy
  }
}

/** Parses the policy. What it does not understand restricts nothing. */
export function parsePolicy({ config, partitions, reservations, limits }: PolicyTexts, now: number): SchedulingPolicy {
  // Slurm lists a reservation for a while after its end.
  const current = recordsOf(reservations, 'ReservationName').filter((field) => Number(field('EndTime')) * 1000 > now)
  const { cluster = [], nodes = [] } = Object.groupBy(current, (field) =>
    field('Flags').includes('ALL_NODES') ? 'cluster' : 'nodes',
  )
  // Limits are followed by their current use in parentheses, and are repeated for each user who has had a job.
  const settings = [partitions, reservations, limits.replaceAll(/\([\d.]*\)/g, '')]
    .flatMap((text) => text.split('\n'))
    .map((line) =>
      [...new Set(line.match(SETTINGS))].filter((setting) => !/^\W?\w+=(?:[\w/:]+=N,?|N)*}?$/.test(setting)).join(),
    )
  return {
    partitions: new Map(
      recordsOf(partitions, 'PartitionName').map((field) => {
        const hasAll = [field('NodeSets'), field('Nodes')].includes('ALL')
        return [
          field('PartitionName'),
          { qos: field('QoS'), ...(!hasAll && { nodes: decodeHostlist(field('Nodes')) }) },
        ]
      }),
    ),
    reservedNodes: new Set(nodes.flatMap((field) => decodeHostlist(field('Nodes')))),
    clusterReservations: new Map(
      cluster.map((field) => [field('ReservationName'), Number(field('StartTime')) * 1000 - now]),
    ),
    keptNodes: parseKeptNodes(config, partitions),
    limits: parseUserLimits(limits),
    countsMemory: !/^SelectTypeParameters *=(?!.*MEMORY)/m.test(config),
    digest: digestText(
      settings
        .filter((line) => line !== '')
        .sort()
        .join('\n'),
    ),
  }
}

/** A list of nodes may be followed by a count, as in `a[1-9]:2,b1`. */
function parseKeptNodes(config: string, partitions: string): SchedulingPolicy['keptNodes'] {
  const setting = (name: string) => new RegExp(`^${name} *= *([^(\\s]\\S*)`, 'm').exec(config)?.[1] ?? ''
  const ofPartitions = recordsOf(partitions, 'PartitionName')
    .filter((field) => setting('SuspendExcParts').split(',').includes(field('PartitionName')))
    .map((field) => field('Nodes'))
  return [setting('SuspendExcNodes'), ...ofPartitions]
    .flatMap((text) => [...text.matchAll(/([^:]+)(?::(\d+),?)?/g)])
    .map(([, list = '', count = 'Infinity']) => ({ names: decodeHostlist(list), count: Number(count) }))
}

/** Returns a getter of fields for each line that starts with this field. */
function recordsOf(text: string, first: string): readonly ((name: string) => string)[] {
  return text
    .split('\n')
    .filter((line) => line.startsWith(`${first}=`))
    .map((line) => (name) => new RegExp(`(?:^| )${name}=(?!\\(null\\))(\\S*)`).exec(line)?.[1] ?? '')
}
