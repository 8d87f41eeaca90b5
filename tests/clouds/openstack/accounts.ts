import { REGION, SERVICE_URLS, SERVICE_USER } from './configuration.ts'
import type { OpenstackRequest } from './request.ts'

/** The project in which Muster creates machines. */
export const PROJECT = 'physics'

/** People and their role in the project; the guide says that `member` is enough. */
export const PEOPLE = {
  alice: { password: 'password-of-alice', role: 'member' },
  rita: { password: 'password-of-rita', role: 'reader' },
  bob: { password: 'password-of-bob', role: undefined },
} as const

interface Created {
  readonly id: string
}

/** Creates the service account and registers the service endpoints. */
export async function connectServices(call: OpenstackRequest, publicUrl: (url: string) => string): Promise<void> {
  const { name, password, project } = SERVICE_USER
  const projectId = await addProject(call, project)
  await addUser(call, { name, password, role: 'admin', projectId })
  const { endpoints } = await call<{ endpoints: readonly Created[] }>('identity', 'GET', '/endpoints?interface=public')
  await call('identity', 'PATCH', `/endpoints/${endpoints[0]?.id}`, {
    endpoint: { url: publicUrl(SERVICE_URLS.identity) },
  })
  for (const type of ['image', 'placement', 'compute', 'network', 'volume'] as const) {
    const { service } = await call<{ service: Created }>('identity', 'POST', '/services', {
      service: { type: type === 'volume' ? 'volumev3' : type, name: type },
    })
    const endpoint = { service_id: service.id, region_id: REGION }
    for (const [side, url] of Object.entries({ public: publicUrl(SERVICE_URLS[type]), internal: SERVICE_URLS[type] })) {
      await call('identity', 'POST', '/endpoints', { endpoint: { ...endpoint, interface: side, url } })
    }
  }
}

/** Creates the project and its users. @returns its ID */
export async function addPeople(call: OpenstackRequest): Promise<string> {
  const projectId = await addProject(call, PROJECT)
  for (const [name, person] of Object.entries(PEOPLE)) await addUser(call, { ...person, name, projectId })
  return projectId
}

/** Creates a project, and returns its ID. */
export async function addProject(call: OpenstackRequest, name: string): Promise<string> {
  const body = { project: { name, domain_id: 'default' } }
  return (await call<{ project: Created }>('identity', 'POST', '/projects', body)).project.id
}

async function addUser(
  call: OpenstackRequest,
  options: {
    readonly name: string
    readonly password: string
    readonly role: string | undefined
    readonly projectId: string
  },
): Promise<void> {
  const { name, password, role, projectId } = options
  const body = { user: { name, password, domain_id: 'default' } }
  const { user } = await call<{ user: Created }>('identity', 'POST', '/users', body)
  if (role === undefined) return
  const { roles } = await call<{ roles: readonly Created[] }>('identity', 'GET', `/roles?name=${role}`)
  await call('identity', 'PUT', `/projects/${projectId}/users/${user.id}/roles/${roles[0]?.id}`)
}
