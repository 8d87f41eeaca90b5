import { scalableServices } from '@muster/clusters/autoscaler/scalable-services.ts'
import { sumCosts } from '@muster/clusters/costs/cost-sums.ts'
import type { ClusterUse } from '@muster/protocol/wire/usage.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { isServing, mayExist, type Place, priceOf } from '../places/place.ts'
import type { KnownTargets } from '../scaling/scaling-targets.ts'
import { deploymentInPhase } from '../scaling/spare-cloud.ts'

/** What the head has said of its queue longer ago is no news of today. */
const FRESH_MS = 120_000

/** What a cluster has and wants in this cloud now. @param known - what its head has said last, if it has a queue */
export function clusterUse(
  deployment: Deployment,
  places: readonly Place[],
  known: KnownTargets | undefined,
  now: number,
): ClusterUse {
  const { definition, cloud, isEnding } = deployment
  const planned = deploymentInPhase(deployment, known).machines.filter((one) => one.cloud === cloud)
  const wantedOf = (service: string) =>
    known?.targets.find((one) => one.service === service)?.count ??
    planned.find((one) => one.service === service)?.count ??
    0
  const demand = known === undefined || now - known.at > FRESH_MS ? undefined : demandOf(definition.services, known)
  const prices = places.filter(mayExist).flatMap((place) => priceOf(place) ?? [])
  return {
    ...(demand === undefined ? {} : { demand }),
    wanted: isEnding ? 0 : definition.services.reduce((sum, { name }) => sum + wantedOf(name), 0),
    running: places.filter((place) => isServing(place) && place.phase === 'joined').length,
    draining: places.filter(({ phase }) => phase === 'draining').length,
    hourly: sumCosts([{ seconds: 0, idleSeconds: 0, unpricedSeconds: 0, money: prices }]).money,
  }
}

function demandOf(services: Deployment['definition']['services'], { loads }: KnownTargets): number | undefined {
  return loads?.reduce((sum, { service, waiting }) => {
    const slots = scalableServices(services).find(({ name }) => name === service)?.slots ?? 1
    return sum + Math.ceil(waiting / slots)
  }, 0)
}
