import { formatBudgetStatusWithUsage } from '@muster/clusters/costs/budget.ts'
import { formatCoreHours } from '@muster/clusters/costs/format-costs.ts'
import { formatPhase } from '@muster/clusters/definition/cloud-phase.ts'
import { formatEnd } from '@muster/clusters/operations/data-loss.ts'
import { volumesOfCluster, volumeTable } from '@muster/clusters/operations/volumes.ts'
import {
  countActivities,
  formatCeiling,
  formatJobs,
  formatMonth,
  formatRate,
  formatSums,
} from '@muster/clusters/overview/format-overview.ts'
import { type NamedGateway, withGatewayCosts } from '@muster/clusters/overview/gateways.ts'
import { formatQueueNotice } from '@muster/clusters/overview/job-list.ts'
import { hasCauseOf, isProblem, listCauses } from '@muster/clusters/status/cause.ts'
import { explainCluster, type ServiceExplanation } from '@muster/clusters/status/explain-cluster.ts'
import { findLogins, formatLogin, isSimulated } from '@muster/clusters/status/logins.ts'
import { networkStatus } from '@muster/clusters/status/network-status.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Cluster, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import type { Status } from '@muster/protocol/wire/clusters/status.ts'
import type { ClusterControl, ClusterDetails } from '../clusters/cluster-control.ts'
import { hostTable, MACHINE_HEAD, machineRow, statusAge, statusText } from '../clusters/format-status.ts'
import type { CliDeps } from '../deps.ts'
import { formatFields, formatTable } from '../terminal/table.ts'
import { createJobReader, formatQueuedJobs, type JobReader, type QueuedJobs } from './queued-jobs.ts'
import type { Screen } from './screen.ts'
import { formatServices } from './services-screen.ts'
import { formatImages, formatVersions } from './versions.ts'

/** More machines would push the rest off the screen. */
const MAX_MACHINES = 12
const MAX_PEOPLE = 4

/**
 * Returns a reader of the main screen: health, login, cost, machines, jobs, and why they wait.
 *
 * @param host - the cluster's name in this computer's ssh settings, if it has any
 * @param early - a reader that may already have logged in
 */
export function createMainScreen(
  deps: CliDeps,
  control: ClusterControl,
  host: string | undefined,
  early?: JobReader,
): () => Promise<Screen> {
  const { terminal } = deps
  const reader = host === undefined ? undefined : early?.host === host ? early : createJobReader(deps, host)
  return async () => {
    const loading = Promise.all([control.overview(), control.gateways()])
    // This is refused, and not needed, if only the definition is shared.
    loading.catch(() => undefined)
    const details = await control.describe()
    const { deployment, status } = details
    const saved = control.cluster
    const cluster = { ...saved, ...details.deployed }
    const { definition } = cluster
    if (status === undefined) {
      const parts = [
        `Only the definition of ${referenceOf(cluster)} is shared with you.`,
        formatServices(deps, definition),
      ]
      return { parts, json: { cluster }, fingerprint: parts }
    }
    const [reported, gateways] = await loading
    const overview = { ...reported, spending: withGatewayCosts(reported.spending, gateways, deps.clock.now()) }
    const queue =
      overview.jobs !== undefined && overview.jobs.staleSince === undefined ? await reader?.read() : undefined
    const isRunning = deployment?.state === 'running'
    const scaling = isRunning ? explainCluster(definition, deployment, status) : []
    const volumes = volumesOfCluster(deployment ?? { clouds: [] })
    return {
      parts: [
        statusText(deps, referenceOf(cluster), status, await control.stepOutputs(status)),
        formatSummary(deps, { ...details, cluster, overview, gateways, host, queue }),
        deployment === undefined ? formatServices(deps, definition) : '',
        formatMachines(deps, status, overview),
        hostTable(deps, status.hosts ?? []),
        volumes.length === 0 ? '' : formatTable(terminal, ...volumeTable(volumes)),
        ...jobLists(queue, overview).map((list) => formatQueuedJobs(deps, list)),
        (overview.jobs?.notices ?? []).map((notice) => `queue: ${formatQueueNotice(notice)}`).join('\n'),
        ...(isRunning
          ? [
              formatScaling(scaling, definition.services, deployment, status),
              networkLine(referenceOf(cluster), definition.services, deployment),
            ]
          : []),
        saved.version > cluster.version ? `Version ${saved.version} is saved but not deployed.` : '',
      ],
      json: {
        cluster,
        savedVersion: saved.version,
        status,
        overview,
        gateways: gateways.map((gateway) => ({ ...gateway, cloud: gateway.cloud.name })),
        queue,
        scaling,
        deployment: deployment && { ...deployment, status: undefined },
      },
      fingerprint: [overview, scaling, queue?.jobs.map(({ id, state }) => [id, state])],
    }
  }
}

/** Without ssh, an administrator still gets the list that the head has reported. */
function jobLists(live: QueuedJobs | undefined, { jobs }: ClusterOverview): readonly QueuedJobs[] {
  if (live !== undefined && live.problem === undefined) return [live]
  return [live, jobs?.staleSince === undefined ? jobs?.list : undefined].filter((list) => list !== undefined)
}

interface Summary extends ClusterDetails {
  readonly cluster: Cluster
  readonly overview: ClusterOverview
  readonly gateways: readonly NamedGateway[]
  readonly host: string | undefined
  readonly queue: QueuedJobs | undefined
}

function formatSummary(deps: CliDeps, summary: Summary): string {
  const {
    cluster: { definition },
    overview,
    deployment,
    deleteDataAtEnd,
  } = summary
  const { jobs, spending, clouds, hasQueue } = overview
  const { budget, volumes, staleSince } = spending
  const withAge = (text: string, since: string | undefined) =>
    since === undefined ? text : `${text} (last updated ${statusAge(deps, { since })} ago)`
  const storage = volumes.length === 0 ? '' : `. Volumes: ${formatSums(volumes)} a month`
  const lag = (summary.queue?.jobs.length ?? 0) === 0 ? '' : ' (up to 30 s ago; only the list below is live)'
  const isEndKnown = deployment?.state === 'running' && deleteDataAtEnd !== undefined
  const outcome = isEndKnown ? `. ${formatEnd(definition, deleteDataAtEnd)}` : ''
  const running = deployment?.state === 'running' ? deployment : undefined
  const images = running === undefined ? [] : formatImages(running, definition, deps.clock.now())
  return formatFields(deps.terminal, [
    ['connect', formatConnect(summary)],
    ['jobs', hasQueue ? withAge(formatJobs(overview) + lag, jobs?.staleSince) : undefined],
    ['cost now', `${withAge(formatRate(spending.now), staleSince)}. ${formatCeiling(spending)}${storage}`],
    ['this month', withAge(formatMonth(spending), staleSince)],
    ['by person', formatPeople(overview)],
    ['budget', budget && formatBudgetStatusWithUsage(budget.limit, budget.used, deps.clock.now())],
    ...formatBackups(summary).map((text) => ['backups', printable(text)] as const),
    ['ends', definition.endsAt && `${formatTime(definition.endsAt)}${outcome}`],
    ['version', running && formatVersions(running)],
    ...images.map((image) => ['image', printable(image)] as const),
    ...summary.gateways.map((gateway) => ['gateway', formatGateway(gateway)] as const),
    ...clouds.map((cloud) => {
      const counts = countActivities(cloud.machines).map(([activity, count]) => `${count} ${activity}`)
      const name = printable(cloud.name)
      const move = running?.leaving?.includes(cloud.name)
        ? `. Workers move out, and no new ones start, until you run: muster cluster move ${overview.name} --to ${name}`
        : ''
      return [`in ${name}`, withAge(counts.join(', ') || 'no machines', cloud.staleSince) + move] as const
    }),
  ])
}

/** One line for each volume. A machine that sleeps reports nothing. */
function formatBackups({ cluster, deployment }: Summary): readonly string[] {
  return cluster.definition.services.flatMap(({ name: service, volumes = [] }) => {
    const reports = (deployment?.clouds ?? [])
      .flatMap(({ machines }) => machines)
      .flatMap((machine) => (machine.service === service ? (machine.conditions ?? []) : []))
      .filter(({ type }) => type === 'backup-scheduled' || type === 'backup-failing')
    return volumes.map(({ name, backup }) => {
      if (backup === undefined) return `none of the volume ${name}. To get them, add "backup" to it in the definition`
      const report = reports.find(({ message }) => message.includes(`volume ${name} `))
      return report?.message ?? `scheduled for the volume ${name}, to ${backup.repository}`
    })
  })
}

function formatPeople({ name, jobs }: ClusterOverview): string | undefined {
  const people = (jobs?.usage?.people ?? []).map(({ user, coreSeconds }) => `${user} ${formatCoreHours(coreSeconds)}`)
  const more = people.length > MAX_PEOPLE ? [`and more: see "muster cluster cost ${name}"`] : []
  return [...people.slice(0, MAX_PEOPLE), ...more].join(', ') || undefined
}

function formatGateway({ id, cloud, address, hourlyCost }: NamedGateway): string {
  const price = hourlyCost && `${formatSums([hourlyCost])}/h of the cost`
  return [`${id} in ${cloud.name}`, address, cloud.isOnline ? 'online' : 'offline: run "muster up" to repair it', price]
    .filter(Boolean)
    .join(', ')
}

/** A plain address works only with a key that ssh tries by default, which the one from `muster up` is not. */
function formatConnect({ cluster, deployment, overview, host, user }: Summary): string | undefined {
  const [machine] = deployment === undefined ? [] : findLogins(cluster.definition, deployment)
  if (machine === undefined) return undefined
  if (isSimulated(machine)) return host && overview.login?.command
  const setup =
    host === undefined ? `For "ssh ${cluster.name}", run: muster cluster ssh-config ${referenceOf(cluster)}` : undefined
  const command = host === undefined ? formatLogin(machine, user) : `ssh ${host}`
  return [command, overview.login?.caveat ?? setup].filter(Boolean).join('  # ')
}

/** Whether the top of the screen has already named the cause of a machine's status or of an obstacle, or its reason. */
function isShown(status: ClusterStatus, one: Pick<Status, 'reason' | 'cause'>): boolean {
  const problems = [status, ...status.otherProblems].filter(isProblem)
  return (
    listCauses(status).some((shown) => hasCauseOf(one, shown)) ||
    problems.some(({ reason }) => reason.endsWith(`: ${one.reason}`))
  )
}

/** If not all machines fit, those that are not ready come first. */
function formatMachines(deps: CliDeps, status: ClusterStatus, { clouds }: ClusterOverview): string {
  const { machines } = status
  if (machines.length === 0) return ''
  const busy = new Set(
    clouds.flatMap((cloud) => cloud.machines).flatMap(({ name, activity }) => (activity === 'busy' ? name : [])),
  )
  const shown = machines
    .toSorted((left, right) => Number(left.state === 'ready') - Number(right.state === 'ready'))
    .slice(0, MAX_MACHINES)
  const rows = machines
    .filter((machine) => shown.includes(machine))
    .map((machine) => {
      const reason = isShown(status, machine) ? 'see above' : machine.reason
      return machineRow(deps, { ...machine, reason: busy.has(machine.name) ? `running jobs; ${reason}` : reason })
    })
  const table = formatTable(deps.terminal, MACHINE_HEAD, rows)
  const more = machines.length - shown.length
  return more === 0 ? table : `${table}\nand ${more} more: see "muster machine list"`
}

/** Explains the number of workers, and of any other machines that cannot be launched. Advice needs an obstacle. */
function formatScaling(
  explanations: readonly ServiceExplanation[],
  services: readonly ClusterService[],
  deployment: Deployment,
  status: ClusterStatus,
): string {
  const lines = explanations.flatMap(({ service, desired, counts: { ready = 0 }, why, obstacles, ways }) => {
    const isScalable = services.some(({ name, kind }) => name === service && kind === 'scalable')
    if (!isScalable && obstacles.length === 0) return []
    const isNew = (reason: string) => !isShown(status, { reason })
    return [
      `${service}: ${formatCount(desired, 'machine')} desired, ${ready} ready`,
      ...why.filter(isNew).map((reason) => `  ${reason}`),
      ...new Set(obstacles.map((reason) => `  limited by: ${isNew(reason) ? reason : 'see above'}`)),
      ...(obstacles.length === 0 ? [] : ways.map((way) => `  next: ${way}`)),
    ]
  })
  return [...lines.map(printable), ...phaseLines(deployment)].join('\n')
}

/** Mentions the worst network problem, if there is one. */
function networkLine(cluster: string, services: ClusterService[], deployment: Deployment): string {
  const [worst, ...others] = networkStatus({ services }, deployment).problems
  if (worst === undefined) return ''
  const more = others.length === 0 ? '' : ` (and ${formatCount(others.length, 'more problem')})`
  return `network: ${printable(worst.reason)}${more}. See "muster status ${cluster} --network".`
}

/** Says which overflow clouds are in use. */
function phaseLines({ clouds }: Deployment): readonly string[] {
  return clouds.flatMap(({ name, phase }) =>
    phase === undefined ? [] : [`${name}: the cluster ${printable(formatPhase(phase))}`],
  )
}
