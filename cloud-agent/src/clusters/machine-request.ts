import { renderAdmission } from '@muster/contexts/join/join-section.ts'
import { MeshError } from '@muster/mesh/fault.ts'
import type { MeshNode } from '@muster/mesh/mesh.ts'
import { CloudError } from '../cloud/cloud-error.ts'
import { machinesHere } from '../deployments/cluster-wish.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { MachineRequest } from '../keeper/call-cloud.ts'
import { isSpot, type Place } from '../places/place.ts'

/** What a machine is told about its way into the cluster. */
export interface Entrance {
  readonly node: Pick<MeshNode, 'issuer' | 'mesh'>
  readonly coordinator: string
  /** Multiaddrs of this agent. */
  readonly addresses: readonly string[]
  readonly maxUserDataBytes: number
}

/** What is to be known of a cluster for one of its machines. */
export type MachineOrders = Pick<Deployment, 'definition' | 'machines' | 'cloud'>

/**
 * Draws a join token for a place, and writes the user-data of its machine: the `[muster]` section alone, which readers of
 * contexts and images with the agent understand alike. Everything else comes after it has joined.
 *
 * @throws {CloudError} not-admitted - this cluster takes no machine now; unavailable, invalid - none could join
 */
export async function requestMachine(
  place: Place,
  deployment: MachineOrders | undefined,
  entrance: Entrance | undefined,
): Promise<MachineRequest> {
  const machines = deployment === undefined ? undefined : machinesHere(deployment, place.slot.service)
  const issuer = entrance?.node.issuer()
  if (deployment === undefined || machines === undefined || entrance === undefined || issuer === undefined) {
    throw new CloudError('not-admitted', 'the agent cannot admit machines to this cluster yet')
  }
  if (entrance.addresses.length === 0)
    throw new CloudError('unavailable', 'the agent has no address that machines can connect to')
  const token = await issuer.issueToken(place.slot).catch((cause: unknown) => {
    if (!(cause instanceof MeshError)) throw cause
    throw new CloudError('not-admitted', `no machine can be admitted: ${cause.message}`, { cause })
  })
  const { node, coordinator, addresses, maxUserDataBytes } = entrance
  const userData = renderAdmission({ cluster: place.cluster, coordinator, issuer: node.mesh.self, addresses, token })
  const bytes = Buffer.byteLength(userData.reveal())
  if (bytes > maxUserDataBytes) {
    throw new CloudError('invalid', `the user-data has ${bytes} bytes, and this cloud takes ${maxUserDataBytes}`, {
      hint: 'Name fewer addresses with announce.',
    })
  }
  const service = deployment.definition.services.find(({ name }) => name === place.slot.service)
  const { flavor, image } = machines
  return { flavor, image, userData, isPublic: service?.access === 'public', isSpot: isSpot(place) }
}
