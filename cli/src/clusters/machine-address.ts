import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { type ClusterControl, openCluster } from './cluster-control.ts'

/** Help text of an argument that names a cluster's machine. */
export const MACHINE_ADDRESS = 'CLUSTER/MACHINE, such as lab/head-0'

/** Machines of one cluster, as `findMachine` accepts them. */
export interface AddressedMachines {
  readonly control: ClusterControl
  readonly machines: readonly string[]
}

/** Splits `[OWNER/]CLUSTER/MACHINE`. @throws {CliError} usage */
export function parseMachineAddress(address: string): { readonly cluster: string; readonly machine: string } {
  const [, cluster, machine] = /^((?:[^/]+\/)?[^/]+)\/([^/]+)$/.exec(address) ?? []
  if (cluster !== undefined && machine !== undefined) return { cluster, machine }
  throw new CliError('usage', `"${address}" does not name a machine of a cluster`, {
    hint: `Use ${MACHINE_ADDRESS}. "muster machine list" shows them.`,
  })
}

/** Opens the cluster that all of these addresses belong to. @throws {CliError} usage; as `openCluster` */
export async function openMachines(deps: CliDeps, addresses: readonly string[]): Promise<AddressedMachines> {
  const parsed = addresses.map(parseMachineAddress)
  const [cluster, other] = new Set(parsed.map((one) => one.cluster))
  if (cluster === undefined || other !== undefined) {
    throw new CliError('usage', 'Name machines of exactly one cluster', { hint: `Use ${MACHINE_ADDRESS}.` })
  }
  return { control: await openCluster(deps, cluster), machines: parsed.map(({ machine }) => machine) }
}
