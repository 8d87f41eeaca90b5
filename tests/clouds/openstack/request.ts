import { ADMIN_PASSWORD, SERVICE_URLS } from './configuration.ts'

/**
 * Sends a request to a service, relative to its versioned URL.
 *
 * @throws if it is rejected; the message includes the response
 */
export type OpenstackRequest = <T = unknown>(
  service: keyof typeof SERVICE_URLS,
  method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE',
  path: string,
  body?: object,
) => Promise<T>

/** Recent enough to return user-data and what a server was created from. */
const COMPUTE_VERSION = 'compute 2.90'
/** Recent enough for attachments. */
const VOLUME_VERSION = 'volume 3.42'

/** Somebody with a password, and the project in which they work. */
export interface Login {
  readonly name: string
  readonly password: string
  readonly project: string
}

/** The administrator. */
export const ADMIN: Login = { name: 'admin', password: ADMIN_PASSWORD, project: 'admin' }

/** Request timeout. A service that waits for another may never respond. */
const LIMIT_MS = 180_000

/** Signs in without using the driver under test. */
export async function signIn({ name, password, project }: Login = ADMIN): Promise<OpenstackRequest> {
  const domain = { id: 'default' }
  const identity = { methods: ['password'], password: { user: { name, domain, password } } }
  const response = await fetch(`${SERVICE_URLS.identity}/auth/tokens`, {
    method: 'POST',
    signal: AbortSignal.timeout(LIMIT_MS),
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ auth: { identity, scope: { project: { name: project, domain } } } }),
  })
  if (!response.ok) throw new Error(`keystone answered ${response.status}: ${await response.text()}`)
  const token = response.headers.get('x-subject-token') ?? ''
  return async <T>(...[service, method, path, body]: Parameters<OpenstackRequest>) => {
    const type = body instanceof Uint8Array ? 'application/octet-stream' : 'application/json'
    const version = service === 'volume' ? VOLUME_VERSION : COMPUTE_VERSION
    const response = await fetch(SERVICE_URLS[service] + path, {
      method,
      signal: AbortSignal.timeout(LIMIT_MS),
      headers: { 'x-auth-token': token, 'content-type': type, 'openstack-api-version': version },
      ...(body === undefined ? {} : { body: body instanceof Uint8Array ? body : JSON.stringify(body) }),
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`${method} ${path} of ${service} was answered with ${response.status}: ${text}`)
    return (text === '' ? undefined : JSON.parse(text)) as T
  }
}
