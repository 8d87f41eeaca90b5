import { formatCount } from '@muster/protocol/format/count.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { compareVersions } from '@muster/protocol/wire/releases/version.ts'
import { version } from '../version.ts'

/** Age from which the workers' image is worth renewing. Unlike fixed machines, workers install no updates. */
const OLD_IMAGE_DAYS = 90

/** Formats the versions of a cluster's agents, and how to upgrade them if this CLI is newer. */
export function formatVersions({ clouds }: Deployment): string | undefined {
  const agents = clouds.flatMap(({ name, hasGateway, upkeep, machines }) =>
    [
      { title: `${hasGateway ? 'gateway' : 'agent'} of ${name}`, upkeep },
      ...machines.map((one) => ({ ...one, title: one.service })),
    ].flatMap(({ title, upkeep }) => (upkeep === undefined ? [] : { title, runs: upkeep.version })),
  )
  if (agents.length === 0) return undefined
  const groups = Array.from(
    Map.groupBy(agents, ({ runs }) => runs),
    ([runs, group]) => `${runs} (${[...new Set(group.map(({ title }) => title))].join(', ')})`,
  )
  const isBehind = agents.some(({ runs }) => compareVersions(runs, version) < 0)
  const isOwn = clouds.every(({ hasGateway, upkeep }) => hasGateway || upkeep?.version === version)
  const advice = `. To upgrade to ${version}, ${isOwn ? '' : 'have the cloud agent upgraded by its owner, and '}run: muster up`
  return `Muster ${groups.join(', ')}${isBehind ? advice : ''}`
}

/** Formats each image with its age, and how to renew it if it is old or its workers never leave. @param now - epoch milliseconds */
export function formatImages(
  { machines }: Deployment,
  { services, clouds }: ClusterDefinition,
  now: number,
): readonly string[] {
  return [...Map.groupBy(machines, ({ image }) => image).values()].flatMap((entries) => {
    const { name = entries[0]?.image, createdAt } = entries[0]?.resolvedImage ?? {}
    const days = createdAt === undefined ? 0 : Math.max(0, Math.floor((now - Date.parse(createdAt)) / DAY_MS))
    const users = services.filter((one) => entries.some(({ service }) => service === one.name))
    const workers = users.flatMap((one) => (one.kind === 'scalable' ? one.name : []))
    const hasMinimum = [...users, ...clouds].some(({ min = 0 }) => min > 0)
    const needsAdvice = workers.length > 0 && (hasMinimum || days >= OLD_IMAGE_DAYS)
    if (createdAt === undefined && !needsAdvice) return []
    const age = createdAt === undefined ? '' : `, ${formatCount(days, 'day')} old`
    const advice = needsAdvice
      ? `. Muster does not patch workers. If the cloud has a newer image, run: muster up --update-images ${workers.join(',')}`
      : ''
    return `${name} (${users.map((one) => one.name).join(', ')})${age}${advice}`
  })
}
