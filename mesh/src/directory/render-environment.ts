import { hostPort } from '@muster/protocol/network/addresses.ts'
import type { Endpoint } from './resolve.ts'

/** Maximum number of services in the file. */
const MAX_RENDERED_SERVICES = 256
/** Characters of an address that are safe in a file which shells read. */
const ADDRESS = /^[A-Za-z0-9.:_-]{1,64}$/

/** Services with their endpoints, best first. */
export type ServiceList = readonly { readonly service: string; readonly endpoints: readonly Endpoint[] }[]

/**
 * Renders the best endpoint of each service as an environment file: `MUSTER_SERVICE_NAME_ADDRESS`, and
 * `MUSTER_SERVICE_NAME_PORTNAME=host:port` for each port. Names are uppercased, with `_` for `-`. Values need no
 * quotes, because addresses with unsafe characters are skipped.
 */
export function renderEnvironment(services: ServiceList): string {
  const lines: string[] = []
  for (const { service, endpoints } of services.slice(0, MAX_RENDERED_SERVICES)) {
    const best = endpoints.find(({ address }) => ADDRESS.test(address))
    if (best === undefined) continue
    const prefix = `MUSTER_SERVICE_${variableName(service)}`
    lines.push(`${prefix}_ADDRESS=${best.address}`)
    for (const { name, port } of best.ports)
      lines.push(`${prefix}_${variableName(name)}=${hostPort(best.address, port)}`)
  }
  return lines.map((line) => `${line}\n`).join('')
}

function variableName(name: string): string {
  return name.toUpperCase().replace(/[^A-Z0-9]/g, '_')
}
