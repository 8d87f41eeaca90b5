import { Type } from 'typebox'
import { decodeResponse } from '../../http/decode-response.ts'
import type { OpenstackClient, OpenstackRequest } from './openstack-client.ts'
import type { Login } from './openstack-credentials.ts'

const nullableText = Type.Optional(Type.Union([Type.String(), Type.Null()]))
const Listed = Type.Object({
  application_credentials: Type.Array(
    Type.Object({
      id: Type.String(),
      name: Type.String(),
      project_id: nullableText,
      description: nullableText,
      expires_at: nullableText,
    }),
  ),
})

/** The login's access rules or Keystone's policy forbid it, or Keystone or its proxy does not have the feature. */
export const UNSUPPORTED = [401, 403, 404, 405, 501]

/** Sends a request about the user's application credentials. */
export async function callCredentials(
  client: OpenstackClient,
  request: Partial<OpenstackRequest>,
  signal: AbortSignal,
) {
  const { user } = await client.session(signal)
  const path = `/users/${encodeURIComponent(user.id)}/application_credentials${request.path ?? ''}`
  return await client.call({ ...request, service: 'identity', path }, signal)
}

/** Lists the user's application credentials, or none if that is not allowed. */
export async function readCredentials(client: OpenstackClient, signal: AbortSignal) {
  const response = await callCredentials(client, { toleratedStatuses: UNSUPPORTED }, signal)
  return response === undefined ? [] : decodeResponse(Listed, response, 'keystone').application_credentials
}

/** When a login's application credential expires, in epoch milliseconds. */
export async function readExpiry(
  client: OpenstackClient,
  login: Login,
  signal: AbortSignal,
): Promise<number | undefined> {
  if (login.type !== 'application-credential') return undefined
  const all = await readCredentials(client, signal)
  const time = all.find(({ id, name }) => ('id' in login ? id === login.id : name === login.name))?.expires_at
  // Keystone omits the zone, which is UTC.
  return (time && Date.parse(time.replace(/Z?$/, 'Z'))) || undefined
}
