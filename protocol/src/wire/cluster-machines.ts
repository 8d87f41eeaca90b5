import { type Static, Type } from 'typebox'
import { ClusterId, ClusterSlot } from './clusters.ts'

/**
 * `waiting` to `leaving` are told by the agent of its cloud: see `MachineState` in `cluster/deployment-progress.ts` ·
 * `joined` its owner added it by hand: it is connected, and nobody tells of its context · `silent` neither it nor its agent
 * is heard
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

/** One machine of a cluster, wherever it came from. */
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
