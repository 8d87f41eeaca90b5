import type { Secret } from '../secret.ts'
import { createMachinesApi, type MachinesApi } from './machines-api.ts'
import { createPairingsApi, type PairingsApi } from './pairings-api.ts'
import { createRequester, type RequesterOptions } from './requester.ts'

/** What a machine needs of the coordinator's API. An `ApiClient` has it too, with all that people need: many times as much. */
export interface MachineClient {
  readonly baseUrl: string
  readonly pairings: PairingsApi
  readonly machines: MachinesApi
  /** The same coordinator asked with another token, or with none. */
  withToken(token: Secret | undefined): MachineClient
}

/** Makes a client; nothing is sent before the first call. */
export function createMachineClient(options: RequesterOptions): MachineClient {
  const requester = createRequester(options)
  return {
    baseUrl: options.baseUrl,
    pairings: createPairingsApi(requester),
    machines: createMachinesApi(requester),
    withToken: (token) => createMachineClient({ ...options, token }),
  }
}
