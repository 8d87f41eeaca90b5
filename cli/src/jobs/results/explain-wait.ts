import { join } from 'node:path'
import { NO_DEMAND } from '@muster/clusters/autoscaler/scale-up.ts'
import { isAboutUnschedulableJobs, TOO_LARGE } from '@muster/clusters/autoscaler/unschedulable-jobs.ts'
import { explainCluster, type ServiceExplanation } from '@muster/clusters/status/explain-cluster.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { sshFilesOf } from '@muster/runtime/workstation/ssh-config.ts'
import { openCluster } from '../../clusters/cluster-control.ts'
import type { CliDeps } from '../../deps.ts'
import { parseRefreshing } from '../../ssh/format-config.ts'
import { isInvited } from '../../ssh/invitation.ts'
import { isLocalCluster } from '../cluster/local-connection.ts'

const TIMEOUT_MS = 10_000

/** Returns what the coordinator knows about new workers, which the queue does not. Empty if it cannot be reached. */
export async function explainWait(deps: CliDeps, host: string): Promise<readonly string[]> {
  if (await isInvited(deps.environment.home, host)) return []
  const limit = timeoutSignal(deps.clock, TIMEOUT_MS, deps.signal)
  try {
    const { entry } = sshFilesOf(join(deps.environment.home, '.ssh', 'config'), host)
    const { reference = host, server } = parseRefreshing(await readIfPresent(entry))
    const inner = { ...deps, signal: limit.signal, server: deps.server ?? server }
    const control = await openCluster(inner, reference)
    const { definition } = control.cluster
    const deployment = await control.deployment()
    const isWorker = ({ service }: ServiceExplanation) =>
      definition.services.some(({ name, kind }) => name === service && kind === 'scalable')
    const workers = explainCluster(definition, deployment, deployment.status).filter(isWorker)
    return formatWait(workers, reference, await isLocalCluster(deps, host))
  } catch {
    // The job does not depend on the coordinator, and the user may have no account there.
    return []
  } finally {
    limit.cancel()
  }
}

/**
 * Leaves out the obstacles of other jobs. The reports name no jobs, but a waiting job is known to be unschedulable if no
 * service has any demand. It is never too large, because it would have been refused.
 */
function findObstacles(workers: readonly ServiceExplanation[]): readonly string[] {
  const needed = workers.filter(({ why: [demand = ''] }) => !demand.toLowerCase().startsWith(NO_DEMAND))
  if (needed.length === 0)
    return workers.flatMap(({ obstacles }) => obstacles).filter((text) => !text.startsWith(TOO_LARGE))
  return needed.flatMap(({ service, obstacles }) =>
    obstacles
      .filter((text) => !isAboutUnschedulableJobs(text))
      .map((text) => (needed.length > 1 ? `${text} (for ${service})` : text)),
  )
}

/** Formats the workers that are starting, and what keeps more from starting. */
export function formatWait(
  workers: readonly ServiceExplanation[],
  cluster: string,
  isLocal = false,
): readonly string[] {
  const duration = isLocal ? '' : ' This usually takes a few minutes.'
  const starting = workers.reduce((sum, { counts }) => sum + (counts.starting ?? 0), 0)
  const obstacles = [...new Set(findObstacles(workers))]
  return [
    ...(starting === 0 ? [] : [`${formatCount(starting, 'worker')} starting.${duration}`]),
    ...obstacles.map((obstacle) => `Limited by: ${printable(obstacle)}`),
    ...(obstacles.length === 0 ? [] : [`For what you can do, run: muster status ${cluster}`]),
  ]
}
