import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Condition } from '@muster/protocol/wire/clusters/status.ts'
import { findHost, formatAway } from '../operations/find-host.ts'

/**
 * How far one machine is with a revision.
 * - `applied`: it has reported that every step succeeded
 * - `pending`: it is expected to report soon
 * - `deferred`: it is stopped or being removed, and gets the revision only if it works again
 * - `failed`: it cannot apply the revision, or cannot be reached
 */
export type RolloutState = 'applied' | 'pending' | 'deferred' | 'failed'

/** One machine in a rollout. */
export interface MachineRollout {
  readonly name: string
  readonly state: RolloutState
  /** A lower-case clause; empty once it is applied. */
  readonly reason: string
}

/**
 * Lists how far each machine that has joined is with a revision. The others get the newest one when they join.
 *
 * @param unaffected - the services whose machines have nothing to apply
 */
export function rolloutOf(
  { clouds }: Pick<Deployment, 'clouds'>,
  revision: number,
  unaffected: readonly string[] = [],
): readonly MachineRollout[] {
  return clouds.flatMap((cloud) =>
    cloud.machines
      .filter(({ phase, service }) => (phase === 'joined' || phase === 'draining') && !unaffected.includes(service))
      .map((machine) => {
        const away = formatAway(findHost(cloud, machine))
        const [state, reason] = away === undefined ? assess(machine, cloud, revision) : (['deferred', away] as const)
        return { name: machine.name, state, reason }
      }),
  )
}

function assessOutdated({ refusesDefinition, message }: Condition): readonly [RolloutState, string] {
  return refusesDefinition === true ? ['failed', message] : ['pending', 'it has not received the change yet']
}

function assess(machine: MachineReport, cloud: DeployedCloud, revision: number): readonly [RolloutState, string] {
  const { phase, maintenance, condition, conditions = [], context } = machine
  const messageOf = (type: string) => conditions.find((one) => one.type === type)?.message
  if (phase === 'draining') return ['deferred', 'it is about to be deleted']
  if (condition?.stopReason === 'asleep' && cloud.isOnline && (cloud.revision ?? 0) >= revision)
    return ['deferred', 'it is asleep']
  // For a sleeping head, the gateway has to enforce the change.
  const isOff = condition?.type === 'stopped' || messageOf('powered-off') !== undefined
  if (isOff && condition?.stopReason !== 'asleep') return ['deferred', 'it is stopped']
  if (!cloud.isOnline) return ['failed', `the agent of ${cloud.name} is offline`]
  if ((cloud.revision ?? 0) < revision) return ['pending', `the agent of ${cloud.name} has not received the change yet`]
  if (condition?.type === 'restarting' && condition.message === undefined) return ['pending', 'it is starting']
  if (condition !== undefined || messageOf('unreachable') !== undefined) return ['failed', 'it does not respond']
  const outdated = conditions.find(({ type }) => type === 'context-outdated')
  if (outdated !== undefined) return assessOutdated(outdated)
  if (context?.state === 'configured') return ['applied', '']
  if (maintenance !== undefined) return ['failed', 'it is drained, and changes nothing until it is resumed']
  if (context === undefined || context.state === 'applying') return ['pending', 'it is applying the change']
  return ['failed', messageOf('context-failed') ?? 'its context is not fully applied']
}
