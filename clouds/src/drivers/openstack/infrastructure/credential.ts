import { Secret } from '@muster/protocol/secret.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { CloudError } from '../../../cloud/cloud-error.ts'
import { credentialName, gatewayInName, resourceName } from '../../../cloud/gateway-names.ts'
import type {
  AgentCredential,
  InfrastructurePlan,
  InfrastructureResource,
  InfrastructureSpec,
} from '../../../cloud/infrastructure.ts'
import type { CloudHttp } from '../../../http/cloud-http.ts'
import { decodeResponse } from '../../../http/decode-response.ts'
import { callCredentials, readCredentials, UNSUPPORTED } from '../application-credentials.ts'
import { createKeystone } from '../keystone.ts'
import type { OpenstackClient } from '../openstack-client.ts'
import { agentCredentialOf, type Login, type OpenstackCredentials } from '../openstack-credentials.ts'
import { hintIfDenied } from '../openstack-error.ts'

/** What a gateway's credential is called in plans and lists. */
export const CREDENTIAL_KIND = 'application credential'

/** The user's access to the cloud. */
export interface Access {
  readonly client: OpenstackClient
  readonly credentials: OpenstackCredentials
  readonly http: CloudHttp
}

const Created = Type.Object({ application_credential: Type.Object({ id: Type.String(), secret: Type.String() }) })

/** Bounds the use of a leaked or forgotten credential. It is long, because no worker is deleted once it has expired. */
const LIFETIME_MS = 730 * DAY_MS
const MEMBER = /^_?member_?$/i
const NOT_PERMITTED = 'You may not create an application credential (identity:create_application_credential)'
const USE_LASTING_LOGIN =
  'Create an application credential in the dashboard, and pass its clouds.yaml with --credentials and --copy-credentials.'
/** The logins that can be copied. Tokens expire within hours. */
const LASTING: Readonly<Partial<Record<Login['type'], string>>> = {
  password: 'password',
  'application-credential': CREDENTIAL_KIND,
}

/** Keystone has no dry run, but it checks the permission before it rejects an expiry in the past. */
async function mayIssue(client: OpenstackClient, signal: AbortSignal): Promise<boolean> {
  // A busy Keystone with several threads may check this restriction against the token of another request.
  if ((await client.session(signal)).isRestricted) return false
  const body = { application_credential: { name: 'muster-permission-check', expires_at: '2000-01-01T00:00:00' } }
  try {
    return (
      (await callCredentials(client, { method: 'POST', body, toleratedStatuses: UNSUPPORTED }, signal)) !== undefined
    )
  } catch (error) {
    if (error instanceof CloudError && error.code === 'invalid') return true
    throw error
  }
}

/** Determines which credential the gateway would get. */
export async function planCredential(
  { client, credentials }: Access,
  gateway: string,
  signal: AbortSignal,
): Promise<InfrastructurePlan> {
  const [isPermitted, issued] = await Promise.all([mayIssue(client, signal), listCredentials(client, signal)])
  const exists = issued.some((one) => one.gateway === gateway)
  if (isPermitted || exists) {
    return {
      resources: [{ kind: CREDENTIAL_KIND, name: resourceName(gateway), action: exists ? 'keep' : 'create' }],
      problems: [],
      credential: { description: 'an application credential for this project', isCopy: false },
    }
  }
  const copied = LASTING[credentials.login.type]
  const message = `${NOT_PERMITTED}, and your token would expire on the gateway within hours`
  return {
    resources: [],
    problems: copied === undefined ? [{ message, hint: USE_LASTING_LOGIN }] : [],
    credential: { description: `a copy of your own ${copied ?? 'token'}`, isCopy: true },
  }
}

/** Issues an application credential, or else copies the user's own. @throws {CloudError} denied */
export async function issueCredential(
  access: Access,
  spec: InfrastructureSpec,
  signal: AbortSignal,
): Promise<AgentCredential> {
  const credentials = { ...access.credentials, region: (await access.client.session(signal)).region || undefined }
  try {
    return await createCredential({ ...access, credentials }, spec.gateway, signal)
  } catch (cause) {
    if (!(cause instanceof CloudError && ['denied', 'invalid', 'auth', 'quota'].includes(cause.code))) throw cause
    const copied = LASTING[credentials.login.type]
    if (copied !== undefined && spec.mayCopyCredential) return agentCredentialOf(credentials)
    const hint = copied === undefined ? USE_LASTING_LOGIN : `To give it your own ${copied}, add --copy-credentials.`
    throw new CloudError('denied', `The gateway cannot get a credential of its own. ${cause.message}`, { cause, hint })
  }
}

async function createCredential(
  { client, credentials, http }: Access,
  gateway: string,
  signal: AbortSignal,
): Promise<AgentCredential> {
  if (!(await mayIssue(client, signal))) throw new CloudError('denied', NOT_PERMITTED)
  const earlier = (await listCredentials(client, signal)).filter((one) => one.gateway === gateway)
  const { region, roles } = await client.session(signal)
  const fields = {
    name: credentialName(gateway, earlier),
    description: descriptionIn(region),
    unrestricted: false,
    expires_at: new Date(systemClock.now() + LIFETIME_MS).toISOString().replace(/\..*/, ''),
    roles: chooseRoles(roles).map((name) => ({ name })),
  }
  const response = await callCredentials(client, { method: 'POST', body: { application_credential: fields } }, signal)
  const { id, secret } = decodeResponse(Created, response, 'keystone').application_credential
  const issued = { ...credentials, login: { type: 'application-credential', id, secret: new Secret(secret) } } as const
  // Keystone creates them even where its operators have not enabled this way to sign in.
  await createKeystone(issued, issued, http).session(undefined, signal)
  return {
    ...(await agentCredentialOf(issued)),
    async revokeEarlier(later) {
      for (const one of earlier) await deleteCredential(client, one, later)
    },
  }
}

/** The user's roles that the gateway gets. `reader` is listed, because older releases do not derive it from `member` here. */
export function chooseRoles(roles: readonly string[]): readonly string[] {
  if (roles.some((role) => MEMBER.test(role))) return roles.filter((role) => MEMBER.test(role) || role === 'reader')
  // What a site's own roles permit is unknown.
  return roles
}

/** All regions share one Keystone, and a gateway in another region must not look like a leftover in this one. */
function descriptionIn(region: string): string {
  return `Muster gateway in region ${region}`
}

/** Lists the user's credentials for gateways in this project and region. */
export async function listCredentials(
  client: OpenstackClient,
  signal: AbortSignal,
): Promise<readonly InfrastructureResource[]> {
  const { project, region } = await client.session(signal)
  return (await readCredentials(client, signal)).flatMap(({ id, name, project_id, description }) => {
    const gateway = gatewayInName(name)
    const isHere = project_id === project.id && description === descriptionIn(region)
    return gateway !== undefined && isHere ? { kind: CREDENTIAL_KIND, id, name, gateway } : []
  })
}

/** Revokes a credential. @throws {CloudError} denied - for example to a restricted application credential */
export async function deleteCredential(
  client: OpenstackClient,
  { id, name }: InfrastructureResource,
  signal: AbortSignal,
): Promise<void> {
  const path = `/${encodeURIComponent(id)}`
  await callCredentials(
    client,
    { method: 'DELETE', path, notFound: /Could not find Application Credential/i },
    signal,
  ).catch(
    hintIfDenied(`Delete ${name} in the dashboard (Identity > Application Credentials), and run this command again.`),
  )
}
