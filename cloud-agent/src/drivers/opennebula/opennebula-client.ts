import type { Secret } from '@muster/protocol/secret.ts'
import { CloudError, cloudWords } from '../../cloud/cloud-error.ts'
import type { CloudAnswer, CloudHttp } from '../../http/cloud-http.ts'
import { type Page, readAllPages } from '../../http/pages.ts'
import { refusalOf, UNKNOWN_METHOD } from './opennebula-error.ts'
import { parseXml, textAt, type XmlElement } from './xml.ts'
import { decodeReply, encodeCall, type RpcValue } from './xml-rpc.ts'

/** One call; its first parameter, the session, is added. */
export interface OpennebulaCall {
  readonly method: string
  readonly parameters: readonly RpcValue[]
  /** False for the one call that must never be sent twice. @default true */
  readonly isRepeatable?: boolean
  /** Texts of the call that no message may hold. */
  readonly secrets?: readonly string[]
  /** Codes that are no failure here. */
  readonly allows?: readonly number[]
}

/** An entry of a pool. */
export interface PoolEntry {
  readonly id: string
  readonly element: XmlElement
}

/** The XML-RPC interface with one user's credentials. */
export interface OpennebulaClient {
  /** The returned value; undefined for a code in `allows`. */
  call(call: OpennebulaCall, signal: AbortSignal): Promise<RpcValue | undefined>
  /**
   * All entries of a pool, page by page; undefined when the server does not know the method.
   *
   * @param parameters - those behind the two that choose the page
   */
  pool(
    method: string,
    filter: number,
    parameters: readonly RpcValue[],
    signal: AbortSignal,
  ): Promise<readonly PoolEntry[] | undefined>
}

/** A machine with its history takes some 15 KB. */
const PAGE_SIZE = 200

export function createOpennebulaClient(endpoint: string, session: Secret, http: CloudHttp): OpennebulaClient {
  const call = async (request: OpennebulaCall, signal: AbortSignal): Promise<RpcValue | undefined> => {
    const { method, parameters, isRepeatable = true, secrets = [], allows = [] } = request
    const answer = await http({
      method: 'POST',
      url: endpoint,
      headers: { 'content-type': 'text/xml' },
      body: encodeCall(method, [session.reveal(), ...parameters]),
      isRepeatable,
      signal,
    })
    const [isDone, value, code] = readValues(answer, isRepeatable)
    if (isDone === true) return value
    if (allows.includes(Number(code))) return undefined
    throw refusalOf(Number(code), String(value), isRepeatable, [session.reveal(), ...secrets])
  }
  return {
    call,
    async pool(method, filter, parameters, signal) {
      let isUnknown = false
      const entries = await readAllPages<PoolEntry>(async ({ offset }): Promise<Page<PoolEntry>> => {
        // A negative end is the size of the page.
        const page = [filter, offset, -PAGE_SIZE, ...parameters]
        const answer = await call({ method, parameters: page, allows: [UNKNOWN_METHOD] }, signal)
        isUnknown = answer === undefined
        const rows = isUnknown ? [] : parseXml(String(answer)).children.map(entryOf)
        return { rows, isLast: rows.length === 0 }
      })
      return isUnknown ? undefined : entries
    },
  }
}

/** Success, value and code; a fault of XML-RPC in the same form. */
function readValues(answer: CloudAnswer, isRepeatable: boolean): readonly RpcValue[] {
  try {
    if (answer.status !== 200) {
      throw new CloudError('unavailable', `The cloud answered ${answer.status}: ${cloudWords(answer.text)}`)
    }
    const reply = decodeReply(answer.text)
    return reply.type === 'fault' ? [false, reply.words, reply.code] : reply.values
  } catch (cause) {
    // A proxy in between does not know what the cloud has done.
    if (isRepeatable || !(cause instanceof CloudError)) throw cause
    throw new CloudError('ambiguous', cause.message)
  }
}

function entryOf(element: XmlElement): PoolEntry {
  const id = textAt(element, 'ID')
  if (id !== undefined) return { id, element }
  throw new CloudError('unavailable', `The cloud listed a <${element.name}> without an id`)
}
