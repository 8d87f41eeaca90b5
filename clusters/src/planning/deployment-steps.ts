import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { RunningCluster } from './plan-deployment.ts'

/**
 * The action for some machines of one service in one cloud.
 *
 * - `add`: create them
 * - `keep`: leave them unchanged
 * - `replace`: recreate them, because the flavor or image changes
 * - `context`: apply a different context in place
 * - `remove`: drain and delete them
 */
export type StepKind = 'add' | 'keep' | 'replace' | 'context' | 'remove'

/** One line of a deployment's diff. */
export interface DeploymentStep {
  readonly kind: StepKind
  readonly service: string
  readonly cloud: string
  readonly count: number
  /** The changed value, such as `small → large`. */
  readonly change: string | undefined
}

/** The deployment being planned. */
interface NextCluster {
  readonly definition: ClusterDefinition
  readonly machines: readonly DeployedMachines[]
}

/** Diffs the running machines against the next deployment, in the order of the next definition. */
export function deploymentSteps(before: RunningCluster | undefined, after: NextCluster): readonly DeploymentStep[] {
  const old = before?.machines ?? []
  const removedEntries = old.filter(
    (entry) => !after.machines.some((candidate) => isSameServiceAndCloud(entry, candidate)),
  )
  return [
    ...after.machines.flatMap((next) =>
      stepsForEntry(
        old.find((entry) => isSameServiceAndCloud(entry, next)),
        next,
        contextChange(before?.definition, after.definition, next.service),
      ),
    ),
    ...removedEntries.flatMap((entry) => stepsForEntry(entry, { ...entry, count: 0 }, undefined)),
  ]
}

/** Whether a deployment leaves every machine unchanged. */
export function isNoOp(steps: readonly DeploymentStep[]): boolean {
  return steps.every(({ kind }) => kind === 'keep')
}

function stepsForEntry(
  old: DeployedMachines | undefined,
  next: DeployedMachines,
  newContext: string | undefined,
): readonly DeploymentStep[] {
  const currentCount = old?.count ?? 0
  const keptCount = Math.min(currentCount, next.count)
  const replacementReason = old === undefined ? undefined : machineChange(old, next)
  const keptKind = newContext === undefined ? 'keep' : 'context'
  const steps: readonly (readonly [StepKind, number, string | undefined])[] = [
    replacementReason === undefined ? [keptKind, keptCount, newContext] : ['replace', keptCount, replacementReason],
    ['add', next.count - keptCount, undefined],
    ['remove', currentCount - keptCount, undefined],
  ]
  const { service, cloud } = next
  return steps.flatMap(([kind, count, change]) => (count > 0 ? [{ kind, service, cloud, count, change }] : []))
}

function machineChange(old: DeployedMachines, next: DeployedMachines): string | undefined {
  const changes = (['flavor', 'image'] as const).filter((key) => old[key] !== next[key])
  return changes.length === 0 ? undefined : changes.map((key) => `${key} ${old[key]} → ${next[key]}`).join(', ')
}

function contextChange(before: ClusterDefinition | undefined, after: ClusterDefinition, name: string) {
  const contextIn = (definition: ClusterDefinition | undefined) =>
    definition?.services.find((service) => service.name === name)?.context
  const [old, next] = [contextIn(before), contextIn(after)]
  return old === next ? undefined : `${old ?? 'none'} → ${next ?? 'none'}`
}

function isSameServiceAndCloud(left: DeployedMachines, right: DeployedMachines): boolean {
  return left.service === right.service && left.cloud === right.cloud
}
