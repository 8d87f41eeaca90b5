import { type Static, Type } from 'typebox'
import { ClusterId, ClusterSlot } from './clusters.ts'

/**
 * `waiting` through `leaving` come from the cloud agent's report; see `MachineState` in
 * `clusters/src/status/deployment-progress.ts`. `joined`: added manually and connected, with no context status.
 * `silent`: neither the machine nor its agent is reachable.
 */
export const ClusterMachineState = Type.Union([
  Type.Literal('waiting'),
  Type.Literal('starting'),
  Type.Literal('ready'),
  Type.Literal('updating'),
  Type.Literal('failed'),
  Type.Literal('drained'),
  Type.Literal('leaving'),
  Type.Literal('joined'),
  Type.Literal('silent'),
])
export type ClusterMachineState = Static<typeof ClusterMachineState>

/** A cluster machine, whether launched by an agent or added manually. */
export const ClusterMachine = Type.Object({
  ...ClusterSlot.properties,
  state: ClusterMachineState,
  address: Type.Optional(Type.String()),
})
export type ClusterMachine = Static<typeof ClusterMachine>

/** `GET /cluster-machines`: the machines of one cluster, by service and slot. */
export const ClusterMachines = Type.Object({
  clusterId: ClusterId,
  name: Type.String(),
  machines: Type.Array(ClusterMachine),
})
export type ClusterMachines = Static<typeof ClusterMachines>
