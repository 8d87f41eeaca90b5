import { parseJson } from '@muster/protocol/encoding/json.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { type Static, type TSchema, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeAnswer } from '../../http/decode-answer.ts'
import { readAllPages } from '../../http/pages.ts'
import { refusalOf } from './cloudstack-error.ts'
import { type CloudstackKey, signedQuery } from './sign.ts'

/** Parameters of a command; names are in small letters. */
export type Parameters = Readonly<Record<string, string>>

/** The signed interface of CloudStack. Each call is sent once. */
export interface CloudstackClient {
  /** What is inside `{"…response": …}`. */
  ask(command: string, parameters: Parameters, signal: AbortSignal): Promise<unknown>
  /** All entries of a list. */
  list<S extends TSchema>(
    which: { readonly command: string; readonly key: string; readonly row: S },
    parameters: Parameters,
    signal: AbortSignal,
  ): Promise<readonly Static<S>[]>
}

/** Larger ones are refused, unless the operators have allowed them. */
const PAGE_ROWS = 500

/** @param readKey - called for each request, so that a new key counts at once */
export function createCloudstackClient(
  endpoint: string,
  readKey: () => Promise<CloudstackKey>,
  http: CloudHttp,
  clock: Clock,
): CloudstackClient {
  const ask = async (command: string, parameters: Parameters, signal: AbortSignal) => {
    const query = signedQuery({ ...parameters, command }, await readKey(), clock.now())
    // A second machine is the only harm that repeating could do.
    const isRepeatable = command !== 'deployVirtualMachine'
    const answer = await http(
      /^(list|query)/.test(command)
        ? { method: 'GET', url: `${endpoint}?${query}`, signal }
        : { method: 'POST', url: endpoint, headers: FORM, body: query, isRepeatable, signal },
    )
    const body = answer.status === 200 ? parseJson(answer.text) : undefined
    const name = `${command.toLowerCase()}response`
    if (typeof body === 'object' && body !== null && name in body) return Reflect.get(body, name) as unknown
    throw refusalOf(answer, isRepeatable, clock.now())
  }
  return {
    ask,
    list({ command, key, row }, parameters, signal) {
      // Without entries, the list and its count are missing.
      const schema = Type.Object({ count: Type.Optional(Type.Number()), [key]: Type.Optional(Type.Array(row)) })
      let page = 0
      return readAllPages(async ({ offset }) => {
        page += 1
        const part = { ...parameters, page: String(page), pagesize: String(PAGE_ROWS) }
        const answer = decodeAnswer(schema, await ask(command, part, signal), 'CloudStack')
        const rows = (answer[key] ?? []) as readonly (Static<typeof row> & { readonly id: string })[]
        const { count = rows.length < PAGE_ROWS ? 0 : Number.POSITIVE_INFINITY } = answer
        return { rows, isLast: rows.length === 0 || offset + rows.length >= Number(count) }
      })
    },
  }
}

const FORM = { 'content-type': 'application/x-www-form-urlencoded' }

/** Whether an error says that there is no such thing. */
export function isNotFound(error: unknown): boolean {
  if (!(error instanceof CloudError) || error.code !== 'invalid') return false
  return /entity does not exist|unable to find (a|the)? ?(virtual machine|vm|uservm)/i.test(error.message)
}
