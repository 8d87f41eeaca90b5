import type { Fetch } from '@muster/protocol/api/requester.ts'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { TreeReader } from '../machine/small-file.ts'
import type { EvictionNotice, EvictionSource } from './eviction-source.ts'

/** Dependencies of `createEc2Evictions`. */
export interface Ec2EvictionsDeps {
  readonly clock: Clock
  readonly fetch: Fetch
  /** Reads the machine's files to detect EC2. Other machines never query the metadata service. */
  readonly reader: TreeReader
  /** @default the link-local address of the EC2 metadata service */
  readonly endpoint?: string | undefined
}

const ENDPOINT = 'http://169.254.169.254'
const REQUEST_TIMEOUT_MS = 2_000
const TOKEN_SECONDS = 21_600
const MAX_RESPONSE_BYTES = 4_096
const FROM = 'EC2'

/**
 * Reads eviction notices from the EC2 metadata service. A spot instance is terminated two minutes after
 * `instance-action` appears. A rebalance recommendation may arrive earlier, or not at all.
 * @see https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/spot-instance-termination-notices.html
 */
export function createEc2Evictions({ clock, fetch, reader, endpoint }: Ec2EvictionsDeps): EvictionSource {
  const base = (endpoint || ENDPOINT).replace(/\/$/, '')
  let token: string | undefined

  const send = async (
    method: 'GET' | 'PUT',
    path: string,
    headers: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ) => {
    const limit = timeoutSignal(clock, REQUEST_TIMEOUT_MS, signal)
    try {
      const options = { redirect: 'manual', credentials: 'same-origin' } as const
      const response = await fetch(`${base}/latest/${path}`, { method, headers, signal: limit.signal, ...options })
      return { status: response.status, text: await readText(response.body) }
    } finally {
      limit.cancel()
    }
  }

  /** @returns undefined if the path does not exist */
  const read = async (path: string, signal: AbortSignal): Promise<string | undefined> => {
    if (token === undefined) {
      const lifetime = { 'x-aws-ec2-metadata-token-ttl-seconds': String(TOKEN_SECONDS) }
      const { status, text } = await send('PUT', 'api/token', lifetime, signal)
      if (status !== 200) throw new Error(`the EC2 metadata service did not issue a token (${status})`)
      token = text
    }
    const { status, text } = await send('GET', `meta-data/${path}`, { 'x-aws-ec2-metadata-token': token }, signal)
    if (status === 200) return text
    if (status === 404) return undefined
    // The token expired, or was issued before the instance migrated.
    token = undefined
    throw new Error(`the EC2 metadata service returned ${status} for ${path}`)
  }

  return {
    isSpot: async (signal) => (await isEc2(reader)) && (await read('instance-life-cycle', signal))?.trim() === 'spot',
    async read(signal) {
      const action = await read('spot/instance-action', signal)
      if (action !== undefined) return decodeAction(action)
      const risk = await read('events/recommendations/rebalance', signal)
      return risk === undefined ? undefined : { from: FROM, endsAt: undefined }
    },
  }
}

/**
 * Detects EC2 from the firmware: newer instances report the vendor, and older ones have a UUID that starts with `ec2`.
 */
async function isEc2(reader: TreeReader): Promise<boolean> {
  const [vendor = '', uuid = ''] = await Promise.all([
    reader.read('/sys/class/dmi/id/sys_vendor'),
    reader.read('/sys/hypervisor/uuid'),
  ])
  return vendor.trim() === 'Amazon EC2' || uuid.startsWith('ec2')
}

/** `{"action": "terminate", "time": "2026-01-02T03:04:05Z"}` */
function decodeAction(text: string): EvictionNotice {
  const action = parseJson(text)
  const time = typeof action === 'object' && action !== null ? Reflect.get(action, 'time') : undefined
  const endsAt = Date.parse(String(time))
  return { from: FROM, endsAt: Number.isNaN(endsAt) ? undefined : endsAt }
}

async function readText(body: Awaited<ReturnType<Fetch>>['body']): Promise<string> {
  if (body === null) return ''
  const reader = body.getReader()
  const decoder = new TextDecoder()
  let text = ''
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    text += decoder.decode(part.value, { stream: true })
    if (text.length <= MAX_RESPONSE_BYTES) continue
    await reader.cancel()
    throw new Error('the response from the EC2 metadata service is too long')
  }
  return text
}
