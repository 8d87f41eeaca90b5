import type { MeshMember } from '@muster/protocol/wire/clusters/cluster-mesh.ts'

/** A PeerId that ends in the name. */
export function peerOf(name: string): string {
  return `12D3Koo${name.padStart(45, 'x')}`
}

export const COORDINATOR: MeshMember = {
  name: 'coordinator',
  peer: peerOf('coordinator'),
  isSelf: true,
  role: 'coordinator',
  service: 'coordinator',
  cloud: '',
  slot: 0,
  generation: 0,
  status: 'alive',
}

/** A member that is alive, was just seen and is not connected. */
export function memberAt(cloud: string, service: string, slot: number, more: Partial<MeshMember> = {}): MeshMember {
  const { generation = 0 } = more
  return {
    name: `${service}-${cloud}-${slot}`,
    peer: peerOf(`${cloud}-${service}-${slot}-${generation}`),
    isSelf: false,
    role: service === 'cloud-agent' ? 'cloud-agent' : service === 'worker' ? 'worker' : 'fixed',
    service,
    cloud,
    slot,
    generation,
    status: 'alive',
    lastSeenAgoMs: 0,
    ...more,
  }
}
