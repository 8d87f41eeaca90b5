import { PlayedMachines } from './fake-machines.ts'
import { type FakeResponse, type PlayedRequest, type PlayedServer, startPlayedServer } from './fake-server.ts'
import { FakeVolumes } from './fake-volumes.ts'
import { COMPUTE, IMAGE } from './openstack-compute.ts'
import { imageService } from './openstack-image.ts'
import { NETWORK } from './openstack-network.ts'
import { VOLUME } from './openstack-volume.ts'
import {
  type Handler,
  type OpenstackReply,
  type OpenstackWorld,
  type PlayedAddress,
  type PlayedPort,
  Refusal,
  type ServerOrder,
  uuid,
} from './openstack-world.ts'

/** The fake project's application credential. */
export const OPENSTACK_CREDENTIAL = { id: 'played-credential', secret: 'played-secret' }
/** A user of the same project. */
export const OPENSTACK_USER = { name: 'alice', password: 'played-password', project: 'physics' }

/** Environment variables with which OpenStack clients authenticate as that user. */
export function openstackUserVariables({ url }: Pick<OpenstackServer, 'url'>): Readonly<Record<string, string>> {
  return {
    OS_AUTH_URL: `${url}/identity/v3`,
    OS_USERNAME: OPENSTACK_USER.name,
    OS_PASSWORD: OPENSTACK_USER.password,
    OS_PROJECT_NAME: OPENSTACK_USER.project,
    OS_USER_DOMAIN_NAME: 'Default',
    OS_PROJECT_DOMAIN_NAME: 'Default',
  }
}

/** Keystone, nova, neutron, glance and cinder with one project. */
export type OpenstackServer = PlayedServer &
  PlayedMachines<ServerOrder> &
  Pick<
    OpenstackWorld,
    'volumes' | 'volumeZones' | 'fixedVolumes' | 'forbiddenActions' | 'moreFlavors' | 'quota' | 'glance'
  > & {
    /** Names of the existing ports and floating IPs. */
    readonly images: OpenstackWorld['images']
    /** The path and query of every request so far. */
    readonly targets: string[]
    networkParts(): readonly string[]
    /** Simulates a cloud whose networks need no floating IPs. */
    removeRouters(): void
    /** Simulates a cloud that keeps deleted servers for a while. */
    deleteSoftly(): void
    /** Invalidates all tokens. */
    forgetTokens(): void
    /** Gives all users a role other than `member`, starting with the next sign-in. */
    giveRole(name: string): void
  }

/** The ID of the fake project. */
export const PROJECT_ID = uuid('7', 1).replaceAll('-', '')

const SERVICES: Readonly<Record<string, Readonly<Record<string, Handler>>>> = {
  '/compute/v2.1': COMPUTE,
  '/network/v2.0': NETWORK,
  [`/volume/v3/${PROJECT_ID}`]: VOLUME,
  '/image/v2': imageService(PROJECT_ID),
}

export async function startOpenstackServer(): Promise<OpenstackServer> {
  const machines = new PlayedMachines<ServerOrder>()
  const ports = new Map<string, PlayedPort>()
  const addresses = new Map<string, PlayedAddress>()
  const world: OpenstackWorld = {
    machines,
    volumes: new FakeVolumes(machines),
    volumeZones: ['nova'],
    forbiddenActions: new Set(),
    fixedVolumes: new Set(),
    messages: [],
    ports,
    addresses,
    images: [IMAGE],
    glance: { downloaded: undefined, usedIds: new Set() },
    moreFlavors: [],
    quota: { instances: 10 },
    hasRouters: true,
    isSoftDeleting: false,
    softDeleted: new Set(),
    token: 'token-1',
    role: 'member',
  }
  const targets: string[] = []
  const server = await startPlayedServer((request) => {
    targets.push(request.target)
    machines.tick()
    return respond(world, request)
  })
  return Object.assign(machines, server, {
    images: world.images,
    glance: world.glance,
    moreFlavors: world.moreFlavors,
    quota: world.quota,
    targets,
    volumes: world.volumes,
    volumeZones: world.volumeZones,
    forbiddenActions: world.forbiddenActions,
    fixedVolumes: world.fixedVolumes,
    networkParts: () => [
      ...[...ports.values()].map(({ name }) => name),
      ...[...addresses.values()].map(({ id }) => id),
    ],
    removeRouters() {
      world.hasRouters = false
    },
    deleteSoftly() {
      world.isSoftDeleting = true
    },
    forgetTokens() {
      world.token = `token-${Number(world.token.slice(6)) + 1}`
    },
    giveRole(name: string) {
      world.role = name
    },
  })
}

function respond(world: OpenstackWorld, request: PlayedRequest): FakeResponse {
  const base = `http://${request.headers['host']}`
  const { pathname, searchParams: query } = new URL(request.target, base)
  const path = pathname.replace(/(.)\/$/, '$1')
  try {
    if (path === '/identity/v3/auth/tokens' && request.method === 'POST') {
      const body = signIn(parse(request.body), base, world.role)
      return { ...json({ status: 201, body }), headers: { 'x-subject-token': world.token } }
    }
    const version = VERSIONS[path]
    if (version !== undefined) return json({ status: 200, body: versionBody(base + path, version) })
    if (request.headers['x-auth-token'] !== world.token) {
      throw new Refusal(401, 'error', 'The request you have made requires authentication.')
    }
    if (path.endsWith('/application_credentials') && request.method === 'GET') {
      const own = { id: OPENSTACK_CREDENTIAL.id, name: 'own', expires_at: '2099-01-02T03:04:05.000000' }
      return json({ status: 200, body: { application_credentials: [{ id: 'x', name: 'x', expires_at: null }, own] } })
    }
    if (path === '/identity/v3/auth/projects') {
      return json({ status: 200, body: { links: {}, projects: [{ id: PROJECT_ID, name: OPENSTACK_USER.project }] } })
    }
    const [root = '', service] = Object.entries(SERVICES).find(([prefix]) => path.startsWith(prefix)) ?? []
    const below = path.slice(root.length) || '/'
    const parts = below.match(/[0-9a-f]{8}-[0-9a-f-]{27}|no-such-[a-z]+/g) ?? []
    const handler = service?.[`${request.method} ${parts.reduce((rest, part) => rest.replace(part, 'ID'), below)}`]
    if (handler === undefined) throw new Refusal(404, 'itemNotFound', `No ${request.method} ${path}`)
    const microversion = Number(/^compute 2\.(\d+)$/.exec(request.headers['openstack-api-version'] ?? '')?.[1] ?? 1)
    const isUpload = request.headers['content-type'] === 'application/octet-stream'
    const body = isUpload ? { data: request.body } : parse(request.body)
    return json(handler(world, { parts, query, body, microversion }))
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    const { status, kind, message, type } = error
    return json({ status, body: { [kind]: { code: status, message, type } } })
  }
}

/**
 * Version documents that clients request before signing in. `below` is the version's path, if a service can have
 * several.
 */
const VERSIONS: Readonly<Record<string, { readonly below?: string; readonly version: object }>> = {
  '/identity/v3': { version: { id: 'v3.14', status: 'stable' } },
  '/compute/v2.1': { version: { id: 'v2.1', status: 'CURRENT', version: '2.93', min_version: '2.1' } },
  '/network': { below: '/v2.0', version: { id: 'v2.0', status: 'CURRENT' } },
  '/image': { below: '/v2', version: { id: 'v2.9', status: 'CURRENT' } },
}

function versionBody(
  address: string,
  { below, version }: { readonly below?: string; readonly version: object },
): unknown {
  const linked = { ...version, links: [{ rel: 'self', href: address + (below ?? '') }] }
  return below === undefined ? { version: linked } : { versions: [linked] }
}

function json({ status, body }: OpenstackReply): FakeResponse {
  return { status, type: 'application/json', text: body === undefined ? '' : JSON.stringify(body) }
}

function parse(text: string): Readonly<Record<string, unknown>> {
  return text === '' ? {} : (JSON.parse(text) as Readonly<Record<string, unknown>>)
}

const PASSWORD = {
  methods: ['password'],
  password: { user: { name: OPENSTACK_USER.name, domain: { name: 'Default' }, password: OPENSTACK_USER.password } },
}

/** The exact bodies of the two ways to sign in to the project. */
const SIGN_IN: readonly string[] = [
  { identity: { methods: ['application_credential'], application_credential: OPENSTACK_CREDENTIAL } },
  { identity: PASSWORD, scope: { project: { name: OPENSTACK_USER.project, domain: { name: 'Default' } } } },
].map(sorted)
/** The same user, but in no project. */
const UNSCOPED = sorted({ identity: PASSWORD, scope: 'unscoped' })

/** A wrong password and a wrong project are rejected with the same message. */
function signIn({ auth }: Readonly<Record<string, unknown>>, base: string, role: string): unknown {
  const requested = sorted(auth)
  if (requested === UNSCOPED) return { token: { methods: ['password'], user: USER, expires_at: NEVER } }
  if (SIGN_IN.includes(requested)) return tokenBody(base, role)
  throw new Refusal(401, 'error', 'The request you have made requires authentication.')
}

/** JSON that does not depend on the order of keys. */
function sorted(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) =>
    typeof part === 'object' && part !== null && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([left], [right]) => (left < right ? -1 : 1)))
      : part,
  )
}

const DOMAIN = { id: 'default', name: 'Default' }
const USER = { id: 'u1', name: OPENSTACK_USER.name, domain: DOMAIN }
const NEVER = '2099-01-01T00:00:00.000000Z'

function tokenBody(base: string, role: string): unknown {
  const endpoint = (type: string, path: string) => ({
    type,
    name: type,
    id: type,
    endpoints: ['public', 'internal'].map((name) => ({
      id: `${type}-${name}`,
      interface: name,
      region: 'RegionOne',
      region_id: 'RegionOne',
      url: name === 'public' ? base + path : `http://controller.invalid${path}`,
    })),
  })
  const catalog = [
    endpoint('identity', '/identity/v3'),
    endpoint('compute', '/compute/v2.1'),
    endpoint('network', '/network'),
    endpoint('image', '/image'),
    endpoint('volumev3', `/volume/v3/${PROJECT_ID}`),
  ]
  return {
    token: {
      methods: ['password'],
      user: USER,
      project: { id: PROJECT_ID, name: OPENSTACK_USER.project, domain: DOMAIN },
      roles: [{ id: 'r1', name: role }],
      issued_at: '2026-01-01T00:00:00.000000Z',
      expires_at: NEVER,
      catalog,
    },
  }
}
