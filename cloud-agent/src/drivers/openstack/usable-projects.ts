import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeAnswer } from '../../http/decode-answer.ts'
import type { OpenstackCredentials, PasswordLogin } from './openstack-credentials.ts'

const Projects = Type.Object({ projects: Type.Array(Type.Object({ name: Type.String() })) })
const MAX_NAMES = 20

/**
 * Keystone says the same of a wrong password and of a project in which the user may do nothing. Without a project, only
 * the password counts.
 *
 * @param signInWithout - asks keystone for a token that belongs to no project
 * @returns undefined when it is the password, or when keystone does not tell
 */
export async function explainProject(
  { authUrl }: Pick<OpenstackCredentials, 'authUrl'>,
  { project }: PasswordLogin,
  signInWithout: () => ReturnType<CloudHttp>,
  http: CloudHttp,
  signal: AbortSignal,
): Promise<CloudError | undefined> {
  const { status, headers } = await signInWithout()
  const token = headers['x-subject-token']
  if (status !== 201 || typeof token !== 'string') return undefined
  const url = `${authUrl}/auth/projects`
  const answer = await http({ method: 'GET', url, headers: { 'x-auth-token': token }, isRepeatable: true, signal })
  if (answer.status !== 200) return undefined
  const { projects } = decodeAnswer(Projects, parseJson(answer.text), 'keystone')
  const names = projects.slice(0, MAX_NAMES).map(({ name }) => name)
  const wanted = 'id' in project ? project.id : project.name
  return new CloudError('denied', `The password is right, but this user has no role in a project ${wanted}`, {
    hint:
      names.length === 0
        ? 'Have the user given the role `member` in that project.'
        : `Name one of: ${names.join(', ')}. Or have the user given the role \`member\` in that project.`,
  })
}
