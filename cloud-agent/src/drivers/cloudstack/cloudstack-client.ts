import { parseJson } from '@muster/protocol/encoding/json.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { type Static, type TSchema, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { readAllPages } from '../../http/pagination.ts'
import { toCloudError } from './cloudstack-error.ts'
import { type CloudstackKey, signedQuery } from './sign.ts'

/** Parameters of an API command. Names are lowercase. */
export type Parameters = Readonly<Record<string, string>>

/** A client for the signed CloudStack API. It never retries. */
export interface CloudstackClient {
  /** Runs a command and returns the content of `{"…response": …}`. */
  call(command: string, parameters: Parameters, signal: AbortSignal): Promise<unknown>
  /** Runs a list command and returns the entries of all pages. */
  list<S extends TSchema>(
    query: { readonly command: string; readonly key: string; readonly row: S },
    parameters: Parameters,
    signal: AbortSignal,
  ): Promise<readonly Static<S>[]>
}

/** Page size. CloudStack rejects larger pages by default. */
const PAGE_SIZE = 500

/** Creates the client. @param readKey - called for each request, so a rotated key takes effect immediately */
export function createCloudstackClient(
  endpoint: string,
  readKey: () => Promise<CloudstackKey>,
  http: CloudHttp,
  clock: Clock,
): CloudstackClient {
  const call = async (command: string, parameters: Parameters, signal: AbortSignal) => {
    const query = signedQuery({ ...parameters, command }, await readKey(), clock.now())
    // Only a deploy is unsafe to retry, because it could create a second machine.
    const isRepeatable = command !== 'deployVirtualMachine'
    const response = await http(
      /^(list|query)/.test(command)
        ? { method: 'GET', url: `${endpoint}?${query}`, signal }
        : { method: 'POST', url: endpoint, headers: FORM_HEADERS, body: query, isRepeatable, signal },
    )
    const body = response.status === 200 ? parseJson(response.text) : undefined
    const name = `${command.toLowerCase()}response`
    if (typeof body === 'object' && body !== null && name in body) return Reflect.get(body, name) as unknown
    throw toCloudError(response, isRepeatable, clock.now())
  }
  return {
    call,
    list({ command, key, row }, parameters, signal) {
      // An empty result has neither the list nor its count.
      const schema = Type.Object({ count: Type.Optional(Type.Number()), [key]: Type.Optional(Type.Array(row)) })
      let page = 0
      return readAllPages(async ({ offset }) => {
        page += 1
        const pageParameters = { ...parameters, page: String(page), pagesize: String(PAGE_SIZE) }
        const response = decodeResponse(schema, await call(command, pageParameters, signal), 'CloudStack')
        const rows = (response[key] ?? []) as readonly (Static<typeof row> & { readonly id: string })[]
        const { count = rows.length < PAGE_SIZE ? 0 : Number.POSITIVE_INFINITY } = response
        return { rows, isLast: rows.length === 0 || offset + rows.length >= Number(count) }
      })
    },
  }
}

const FORM_HEADERS = { 'content-type': 'application/x-www-form-urlencoded' }

/** Whether an error means that the resource does not exist. */
export function isNotFound(error: unknown): boolean {
  if (!(error instanceof CloudError) || error.code !== 'invalid') return false
  return /entity does not exist|unable to find (a|the)? ?(virtual machine|vm|uservm)/i.test(error.message)
}
