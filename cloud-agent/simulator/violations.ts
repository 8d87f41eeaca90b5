import type { InstanceRecord } from '../src/lifecycle/instance-record.ts'
import type { SimulatedCloud } from './simulated-cloud.ts'

/** The end of the message about a violation of the rule that protects data. */
export const DATA_LOST = 'was deleted with its data, without a confirmation'

/** Collects invariant violations in one cloud. */
export interface Violations {
  /** One message per violation. */
  readonly found: readonly string[]
  /** Checks that one agent never creates two machines for a record, whatever the cloud responds. */
  checkCreated(record: string): void
  /**
   * Checks that only one machine joins per record, and that a head joins only after its predecessor is gone.
   *
   * @param former - the instance that joined for this record earlier, if any
   */
  checkJoined(record: InstanceRecord, instance: string, previousInstance: string | undefined, now: number): void
  /**
   * Checks that garbage collection never deletes a member.
   *
   * @param owner - the record for which the instance joined, if any
   */
  checkOrphan(instance: string, owner: InstanceRecord | undefined): void
  /**
   * Checks that an instance on which a stateful machine has ever joined is deleted only with a confirmation.
   *
   * @param confirmed - names of the machines whose deletion the owner has ever confirmed
   */
  checkDeleted(instance: string, confirmed: ReadonlySet<string>): void
  /** Resets the checks for a new agent that starts without the previous agent's state. */
  replaceAgent(now: number): void
}

/** Creates the invariant checks for one cloud. */
export function createViolations(cloud: SimulatedCloud): Violations {
  const found: string[] = []
  const heads = new Set<string>()
  const withData = new Set<string>()
  let agentStartedAt = 0
  return {
    found,
    checkCreated(record) {
      const created = cloud.createdFor(record, agentStartedAt)
      if (created.length > 1) found.push(`${created.join(' and ')} were created for one record`)
    },
    checkJoined({ slot, isStateful }, instance, previousInstance, now) {
      if (isStateful) withData.add(instance)
      if (previousInstance !== undefined) found.push(`${previousInstance} and ${instance} joined for one record`)
      if (slot.service !== 'head') return
      for (const { id } of cloud.existingMachines(now))
        if (heads.has(id)) found.push(`${instance} is a second head beside ${id}`)
      heads.add(instance)
    },
    checkOrphan(instance, owner) {
      if (owner !== undefined) found.push(`${instance}, a member in phase ${owner.phase}, was treated as surplus`)
    },
    checkDeleted(instance, confirmed) {
      const name = cloud.machines.get(instance)?.tags.name ?? ''
      if (withData.has(instance) && !confirmed.has(name)) found.push(`${instance} ${DATA_LOST}`)
    },
    replaceAgent(now) {
      heads.clear()
      agentStartedAt = now
    },
  }
}
