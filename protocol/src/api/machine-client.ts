import type { Secret } from '../secret.ts'
import { createMachinesApi, type MachinesApi } from './machines-api.ts'
import { createPairingsApi, type PairingsApi } from './pairings-api.ts'
import { createRequester, type RequesterOptions } from './requester.ts'

/** The small subset of the API that a machine needs. `ApiClient` also satisfies this interface. */
export interface MachineClient {
  readonly baseUrl: string
  readonly pairings: PairingsApi
  readonly machines: MachinesApi
  /** Returns a client for the same coordinator with another token, or with none. */
  withToken(token: Secret | undefined): MachineClient
}

/** Creates a client. Nothing is sent before the first call. */
export function createMachineClient(options: RequesterOptions): MachineClient {
  const requester = createRequester(options)
  return {
    baseUrl: options.baseUrl,
    pairings: createPairingsApi(requester),
    machines: createMachinesApi(requester),
    withToken: (token) => createMachineClient({ ...options, token }),
  }
}
