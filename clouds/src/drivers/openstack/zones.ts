import { Type } from 'typebox'
import type { Instance } from '../../cloud/cloud.ts'
import { RecentIds } from '../../cloud/recent-ids.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import type { OpenstackClient } from './openstack-client.ts'

const Zones = Type.Object({ availabilityZoneInfo: Type.Array(Type.Object({ zoneName: Type.String() })) })

/** Lists the names of Nova's or Cinder's availability zones. */
export async function listZones(
  client: OpenstackClient,
  service: 'compute' | 'volume',
  signal: AbortSignal,
): Promise<readonly string[]> {
  const response = await client.call({ service, path: '/os-availability-zone' }, signal)
  return decodeResponse(Zones, response, service).availabilityZoneInfo.map(({ zoneName }) => zoneName)
}

/**
 * The order in which zones are tried. Nova reports that a zone is full only after it has accepted a server, so the
 * failed server moves its zone to the end, and its replacement goes to the next one.
 */
export class ZoneOrder {
  #zones: readonly string[]
  readonly #failed = new RecentIds<true>()

  constructor(zones: readonly string[]) {
    this.#zones = zones
  }

  /** The zone for the next server. Undefined lets Nova choose. */
  get next(): string | undefined {
    return this.#zones[0]
  }

  /** Call it with every server that is read. Each failure counts once. */
  observe({ id, zone = '', failure }: Pick<Instance, 'id' | 'zone' | 'failure'>): void {
    if (failure?.code !== 'capacity' || this.#failed.has(id) || !this.#zones.includes(zone)) return
    this.#failed.set(id, true)
    this.#zones = [...this.#zones.filter((other) => other !== zone), zone]
  }
}
