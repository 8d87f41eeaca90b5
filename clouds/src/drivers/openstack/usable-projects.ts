import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import type { KeystoneRef, OpenstackCredentials } from './openstack-credentials.ts'

const Projects = Type.Object({ projects: Type.Array(Type.Object({ name: Type.String() })) })
const MAX_NAMES = 20

/**
 * Diagnoses a failed login. Keystone returns the same error for a wrong password and for a project in which the user
 * has no role, so this retries without a project.
 *
 * @param signInWithout - requests an unscoped token
 * @returns an error about the project, or undefined if the password is wrong or the cause is unknown
 */
export async function diagnoseProjectAccess(
  { authUrl }: Pick<OpenstackCredentials, 'authUrl'>,
  project: KeystoneRef,
  signInUnscoped: () => ReturnType<CloudHttp>,
  http: CloudHttp,
  signal: AbortSignal,
): Promise<CloudError | undefined> {
  const { status, headers } = await signInUnscoped()
  const token = headers['x-subject-token']
  if (status !== 201 || typeof token !== 'string') return undefined
  const url = `${authUrl}/auth/projects`
  const response = await http({ method: 'GET', url, headers: { 'x-auth-token': token }, isRepeatable: true, signal })
  if (response.status !== 200) return undefined
  const { projects } = decodeResponse(Projects, parseJson(response.text), 'keystone')
  const names = projects.slice(0, MAX_NAMES).map(({ name }) => name)
  const requested = 'id' in project ? project.id : project.name
  return new CloudError('denied', `The credentials are valid, but this user has no role in project ${requested}`, {
    hint:
      names.length === 0
        ? 'Ask an administrator for the `member` role in that project.'
        : `Use one of: ${names.join(', ')}. Or ask an administrator for the \`member\` role in that project.`,
  })
}
