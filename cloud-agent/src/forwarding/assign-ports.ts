import { hash } from 'node:crypto'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { type Static, Type } from 'typebox'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'
import { Forward } from './forwarding-table.ts'
import {
  hasPublicAccess,
  type MachineSources,
  type PublicMachine,
  publicMachines,
  slotKeyOf,
} from './public-machines.ts'

/** A slot's claim to a port. It outlasts the slot's machines, until another slot finds no unclaimed port. */
export const PortClaim = Type.Object({
  /** Identifies the cluster, the service and the slot. */
  slot: Type.String(),
  port: Type.Integer(),
  /** Name of the record whose machine gets the traffic. Absent while no machine of the slot has joined. */
  record: Type.Optional(Type.String()),
  /** Absent while that machine's address is unknown. */
  forward: Type.Optional(Forward),
})
export type PortClaim = Static<typeof PortClaim>

/** Inputs of `assignPorts`. */
export interface PortInputs extends MachineSources {
  /** See `firstPortsOf`. */
  readonly ports: readonly number[]
}

/** Gives each slot with public access a port, as far as they last, and points it at the slot's newest joined machine. */
export function assignPorts(previous: readonly PortClaim[], inputs: PortInputs): readonly PortClaim[] {
  const exposed = inputs.records.filter((record) => record.phase !== 'gone' && hasPublicAccess(record, inputs))
  const bySlot = Map.groupBy(exposed, slotKeyOf)
  const claims = new Map(previous.filter(({ port }) => inputs.ports.includes(port)).map((one) => [one.port, one]))
  const served = new Set(Array.from(claims.values(), ({ slot }) => slot))
  for (const [slot, [record]] of [...bySlot].toSorted(([left], [right]) => compareStrings(left, right))) {
    if (served.has(slot) || record === undefined) continue
    const ports = byPreference(record, inputs)
    const port = ports.find((one) => !claims.has(one)) ?? ports.find((one) => !bySlot.has(claims.get(one)?.slot ?? ''))
    if (port !== undefined) claims.set(port, { slot, port })
  }
  const machines = publicMachines(inputs)
  return Array.from(claims.values(), (claim) => withTarget(claim, machines.get(claim.slot), inputs))
}

/** The order follows from names alone, so that an agent without its journal most likely chooses the same port again. */
function byPreference({ cluster, slot }: InstanceRecord, { ports, deploymentOf }: PortInputs): readonly number[] {
  const seed = JSON.stringify([deploymentOf(cluster)?.name, slot.service, slot.slot])
  const start = hash('sha256', seed, 'buffer').readUInt32BE() % ports.length
  return [...ports.slice(start), ...ports.slice(0, start)]
}

function withTarget(claim: PortClaim, machine: PublicMachine | undefined, inputs: PortInputs): PortClaim {
  const { slot, port } = claim
  if (machine === undefined) return { slot, port }
  const { record, address: confirmed } = machine
  const network = inputs.deploymentOf(record.cluster)?.network
  // After a restart, the cloud has reported nothing yet.
  const target = confirmed ?? (claim.record === record.name ? claim.forward?.target : undefined)
  if (target === undefined) return { slot, port, record: record.name }
  const forward = { port, target, ...withoutUndefined({ wireguardPort: network?.port }) }
  return { slot, port, record: record.name, forward }
}
