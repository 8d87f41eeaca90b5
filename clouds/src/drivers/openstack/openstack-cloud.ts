import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import type { Cloud, CreateRequest } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { asynchronousDelete } from '../../cloud/deletion.ts'
import { powerOperations } from '../../cloud/power.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { readCatalog } from './catalog.ts'
import { createCinderVolumes } from './cinder-volumes.ts'
import { connectOpenstack, createKeystone } from './keystone.ts'
import { createOpenstackClient, type OpenstackClient } from './openstack-client.ts'
import type { OpenstackCredentials, OpenstackVariables } from './openstack-credentials.ts'
import type { OpenstackSettings } from './openstack-settings.ts'
import { createPorts } from './ports.ts'
import { instanceOf, MUSTER_TAG, novaTagsOf, powerRequest } from './servers.ts'

/** Maximum user-data size. Nova accepts 65535 characters of base64. */
const MAX_USER_DATA_BYTES = 49_149
const CONSOLE_LINES = 40
const SERVER_NOT_FOUND = /"itemNotFound".*Instance (\S+ )?could not be found/s

const ServerResponse = Type.Object({ server: Type.Unknown() })
const CreateResponse = Type.Object({ server: Type.Object({ id: Type.String() }) })
const Console = Type.Object({ output: Type.String() })

/**
 * Opens the driver for one OpenStack project.
 *
 * @param environment - its `OS_*` variables are used if no credentials file is configured
 * @throws {ConfigError} if the credentials are unreadable or incomplete
 */
export async function openOpenstackCloud(
  settings: OpenstackSettings,
  { clock, environment }: { readonly clock: Clock; readonly environment: OpenstackVariables },
): Promise<Cloud> {
  const { credentials, http } = await connectOpenstack(settings, { clock, environment })
  return createOpenstackCloud(credentials, settings, http)
}

/**
 * Creates the driver. Each server gets a port that is created and journaled first. Nova would accept a second server on
 * the same port and break both, so a create is never retried after a lost response.
 */
export function createOpenstackCloud(
  credentials: OpenstackCredentials,
  settings: Omit<
    OpenstackSettings,
    'credentials' | 'secure_file' | 'profiles_file' | 'check_permissions' | 'cloud' | 'certificates'
  >,
  http: CloudHttp,
): Cloud {
  const client = createOpenstackClient(createKeystone(credentials, settings, http), http)
  const ports = createPorts(client, settings)

  const get = async (id: string, signal: AbortSignal) => {
    const path = `/servers/${encodeURIComponent(id)}`
    const response = await client.call({ service: 'compute', path, notFound: SERVER_NOT_FOUND }, signal)
    return response === undefined ? undefined : instanceOf(decodeResponse(ServerResponse, response, 'compute').server)
  }
  const cinder = createCinderVolumes(client, settings, get)
  const listTagged = async (tag: string, signal: AbortSignal) => {
    const path = `/servers/detail?tags=${tag}`
    const servers = await client.list({ service: 'compute', path, key: 'servers' }, signal)
    return servers.map(instanceOf).filter(({ tags }) => tags !== undefined)
  }

  return {
    traits: { maxUserDataBytes: MAX_USER_DATA_BYTES, isCreateRepeatable: false, hasConsoles: true, hasSpot: false },
    volumes: cinder.volumes,
    async account(signal) {
      const { project, region, roles } = await client.signIn(signal)
      if (roles.length > 0 && roles.every((role) => role === 'reader')) {
        throw new CloudError('denied', `These credentials have read-only access to project ${project.name}`, {
          hint: 'Creating and deleting machines requires the `member` role. Create new credentials with that role.',
        })
      }
      return { id: project.id, region }
    },
    catalog: (signal) => readCatalog(client, signal),
    checkSettings: async (signal) => [...(await ports.checkSettings(signal)), ...(await cinder.checkSettings(signal))],
    async create(request, signal) {
      if (request.reservation !== undefined) {
        throw new CloudError('ambiguous', 'An earlier request for this machine may still be in progress')
      }
      const port = await ports.create(request, signal)
      await request.reserve({ port })
      if (request.isPublic) await ports.attachFloatingIp(request, port, signal)
      return createServer(client, request, port, signal)
    },
    async find({ name }, reservation, signal) {
      const tagged = (await listTagged(name, signal)).filter(({ tags }) => tags?.name === name)
      const port = reservation?.['port']
      if (tagged.length > 0 || port === undefined) return tagged
      const serverId = await ports.attachedServerOf(port, signal)
      const found = serverId === undefined ? undefined : await get(serverId, signal)
      return found === undefined ? [] : [found]
    },
    get,
    ...powerOperations({
      get,
      async send(action, server, signal) {
        const path = `/servers/${encodeURIComponent(server.id)}/action`
        await client.call({ service: 'compute', method: 'POST', path, body: powerRequest(action, server) }, signal)
      },
    }),
    list: (signal) => listTagged(MUSTER_TAG, signal),
    delete: asynchronousDelete({
      get,
      async send({ id, status }, signal) {
        // `release` follows only if the server has a record, so the ports of orphans and duplicates are deleted here.
        // An outage of Neutron must not keep the server running.
        const attached = await ports.portsOf(id, signal).catch(() => [])
        const path = `/servers/${encodeURIComponent(id)}`
        // A soft-deleted server consumes quota until it is reclaimed or force-deleted.
        const request =
          status === 'SOFT_DELETED'
            ? ({ method: 'POST', path: `${path}/action`, body: { forceDelete: null } } as const)
            : ({ method: 'DELETE', path } as const)
        await client.call({ service: 'compute', ...request }, signal)
        await ports.delete(attached, signal)
      },
      errorOf: ({ failure }) => failure?.message,
    }),
    release: ({ name }, reservation, signal) => ports.release(name, reservation?.['port'], signal),
    console: (id, signal) => readConsole(client, id, signal),
  }
}

async function createServer(
  client: OpenstackClient,
  { tags, flavor, image, userData, zone }: CreateRequest,
  port: string,
  signal: AbortSignal,
): Promise<string> {
  const encoded = Buffer.from(userData.reveal()).toString('base64')
  const server = {
    name: tags.name,
    flavorRef: flavor,
    imageRef: image,
    networks: [{ port }],
    user_data: encoded,
    tags: novaTagsOf(tags),
    availability_zone: zone,
  }
  const response = await client.call(
    {
      service: 'compute',
      method: 'POST',
      path: '/servers',
      body: { server },
      isRepeatable: false,
      secrets: [encoded, userData.reveal()],
    },
    signal,
  )
  try {
    return decodeResponse(CreateResponse, response, 'compute').server.id
  } catch (cause) {
    throw new CloudError('ambiguous', 'The cloud accepted the request but did not return a server ID', {
      cause,
    })
  }
}

/** Statuses returned by hypervisors without a console and for servers that are still building. */
const NO_CONSOLE = [400, 404, 409, 501]

async function readConsole(client: OpenstackClient, id: string, signal: AbortSignal): Promise<string | undefined> {
  const path = `/servers/${encodeURIComponent(id)}/action`
  const body = { 'os-getConsoleOutput': { length: CONSOLE_LINES } }
  const response = await client.call(
    { service: 'compute', method: 'POST', path, body, toleratedStatuses: NO_CONSOLE },
    signal,
  )
  return response === undefined ? undefined : decodeResponse(Console, response, 'compute').output || undefined
}
