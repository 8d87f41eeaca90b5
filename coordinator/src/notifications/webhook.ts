import { createHmac } from 'node:crypto'
import { Secret } from '@muster/protocol/secret.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { requestStatus } from '@muster/runtime/http/transport.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { DeliveryError } from './delivery-error.ts'
import { findUrlProblem, isAllowedHost, publicLookup, type Resolve, resolveInDns } from './webhook-target.ts'

/** One attempt to deliver a message to a webhook. */
export interface WebhookRequest {
  readonly url: Secret
  /** Undefined for chat services, which verify no signature. */
  readonly signingSecret: Secret | undefined
  readonly id: string
  /** Time of this attempt, in epoch milliseconds. */
  readonly now: number
  readonly body: string
  readonly allowedHosts: readonly string[]
}

const SECRET_PREFIX = 'whsec_'

/** Generates a signing secret in the format of Standard Webhooks. */
export function createSigningSecret(random: Random): Secret {
  return new Secret(SECRET_PREFIX + Buffer.from(random.bytes(32)).toString('base64'))
}

/** Posts JSON, and resolves on a 2xx status. It follows no redirect and reads no body. @throws {DeliveryError} */
export async function postWebhook(
  webhook: WebhookRequest,
  signal: AbortSignal,
  resolve: Resolve = resolveInDns,
): Promise<void> {
  // The operator's list may have changed since the channel was added.
  const problem = findUrlProblem(webhook.url.reveal(), webhook.allowedHosts)
  if (problem !== undefined) throw new DeliveryError('forbidden', problem)
  const url = new URL(webhook.url.reveal())
  const options = {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'user-agent': 'Muster', ...signatureHeaders(webhook) },
    body: webhook.body,
    signal,
  }
  // The connection is new and goes to an address that the lookup has checked, also through a proxy.
  const lookup = isAllowedHost(url, webhook.allowedHosts) ? undefined : publicLookup(resolve, signal)
  const status = await requestStatus(url, options, { lookup }).catch((error: unknown) => {
    if (error instanceof DeliveryError) throw error
    const cause = signal.aborted ? 'timeout' : (systemCode(error) ?? 'no response')
    throw new DeliveryError('unreachable', `The request failed (${cause}). Check the URL and its server.`)
  })
  if (status >= 200 && status < 300) return
  const advice =
    status >= 300 && status < 400
      ? 'Redirects are not followed, so use the final URL.'
      : 'Check the URL and its server.'
  throw new DeliveryError('rejected', `The webhook responded with HTTP ${status}. ${advice}`)
}

/** @see https://www.standardwebhooks.com */
function signatureHeaders({ signingSecret, id, now, body }: WebhookRequest): Record<string, string> {
  if (signingSecret === undefined) return {}
  const timestamp = String(Math.floor(now / 1000))
  const key = Buffer.from(signingSecret.reveal().slice(SECRET_PREFIX.length), 'base64')
  const signature = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64')
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` }
}
