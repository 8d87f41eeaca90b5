import { machineName } from '@muster/clusters/definition/slots.ts'
import type { ClusterMachine, ClusterMachines } from '@muster/protocol/wire/cluster-machines.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'

/** Whether a machine has each word of a search in its name, host, address or context. */
export function matchesMachine(machine: Machine, search: string): boolean {
  const { hostname, addresses, context, state } = machine.status
  return hasWords([machine.name, hostname, ...addresses, context?.name, state], search)
}

/** The clusters with those of their machines that match a search; clusters without any are left out. */
export function matchClusters(clusters: readonly ClusterMachines[], search: string): readonly ClusterMachines[] {
  const matches = (cluster: string, machine: ClusterMachine) =>
    hasWords([cluster, machineName(machine), machine.cloud, machine.address, machine.state], search)
  return clusters
    .map((cluster) => ({ ...cluster, machines: cluster.machines.filter((one) => matches(cluster.name, one)) }))
    .filter(({ machines }) => machines.length > 0)
}

function hasWords(facts: readonly (string | undefined)[], search: string): boolean {
  const text = facts.join('\n').toLowerCase()
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word))
}
