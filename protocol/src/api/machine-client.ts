import type { Secret } from '../secret.ts'
import { createEndpointClient, type EndpointClient } from './endpoint.ts'
import { MACHINE_ENDPOINTS } from './endpoints/machines.ts'
import { PAIRING_ENDPOINTS } from './endpoints/pairings.ts'
import { createRequester, type RequesterOptions } from './requester.ts'

/** The small subset of the API that a machine needs. `ApiClient` also satisfies this interface. */
export interface MachineClient {
  readonly baseUrl: string
  readonly pairings: EndpointClient<typeof PAIRING_ENDPOINTS>
  readonly machines: EndpointClient<typeof MACHINE_ENDPOINTS>
  /** Returns a client for the same coordinator with another token, or with none. */
  withToken(token: Secret | undefined): MachineClient
}

/** Creates a client. Nothing is sent before the first call. */
export function createMachineClient(options: RequesterOptions): MachineClient {
  const requester = createRequester(options)
  return {
    baseUrl: options.baseUrl,
    pairings: createEndpointClient(requester, PAIRING_ENDPOINTS),
    machines: createEndpointClient(requester, MACHINE_ENDPOINTS),
    withToken: (token) => createMachineClient({ ...options, token }),
  }
}
