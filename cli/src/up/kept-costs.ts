import { FORMER_GATEWAY, firstDayOf } from '@muster/clusters/costs/budget.ts'
import type { CostSum } from '@muster/clusters/costs/cost-sums.ts'
import { costOverview } from '@muster/clusters/costs/format-costs.ts'
import type { DeploymentDraft } from '@muster/clusters/deploy/deploy-cluster.ts'
import { gatewayDays } from '@muster/clusters/overview/gateways.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { ClusterControl } from '../clusters/cluster-control.ts'
import type { CliDeps } from '../deps.ts'
import { loadCarryOver, saveCarryOver } from '../files/carry-over.ts'
import { entryOf } from '../files/up-state.ts'

/**
 * Saves this month's costs of a cluster whose machines are gone, before its coordinator forgets them.
 *
 * @param removed - the IDs of the gateways that go with it
 * @returns their sum; undefined if nothing was recorded
 */
export async function keepCosts(
  deps: CliDeps,
  control: ClusterControl,
  removed: readonly string[],
): Promise<CostSum | undefined> {
  const { id, name, owner } = control.cluster
  const now = deps.clock.now()
  const month = firstDayOf({ per: 'month' }, now)
  const [own, gateways = []] = await Promise.all([control.costs(month), control.gateways()]).catch((error: unknown) => {
    // What is left of the cluster must be removed anyway.
    if (!(error instanceof CodedError)) throw error
    deps.terminal.warn(printable(`the spending of ${name} is not kept. ${error.message}`))
    return []
  })
  if (own === undefined || own.days.length === 0) return undefined
  const ofGateways = gatewayDays(
    gateways.filter((one) => removed.includes(one.id)),
    month,
    now,
  ).map((day) => ({
    ...day,
    services: day.services.map((costs) => ({ ...costs, service: FORMER_GATEWAY })),
  }))
  const days = [...own.days, ...ofGateways]
  if (owner === undefined) await saveCarryOver(deps, 'costs', name, { id, days })
  return costOverview(days).total
}

/** Finds what a cluster that is not running has cost this month. */
export async function findEarlierCosts(
  deps: CliDeps,
  { name, owner, running, current, definition, machines }: DeploymentDraft,
): Promise<DeploymentDraft['earlierCosts']> {
  if (running !== undefined || owner !== undefined) return undefined
  const { id, days = [] } = entryOf((await loadCarryOver(deps)).costs, name) ?? {}
  const month = firstDayOf({ per: 'month' }, deps.clock.now())
  // Some agent has to report a cloud that the cluster has left, unless the coordinator still has those days.
  const cloudFor = (cloud: string) =>
    id === current?.id || definition.clouds.some((one) => one.name === cloud) ? cloud : (machines[0]?.cloud ?? cloud)
  const earlier = days.filter(({ day }) => day >= month).map((day) => ({ ...day, cloud: cloudFor(day.cloud) }))
  return earlier.length === 0 ? undefined : earlier
}
