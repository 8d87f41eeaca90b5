import { readFile } from 'node:fs/promises'
import { Secret } from '@muster/protocol/secret.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { type Static, Type } from 'typebox'
import type { Cloud, CreateRequest, Instance } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { powerOperations } from '../../cloud/power.ts'
import { createCloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { readKeys } from '../settings/credentials-file.ts'
import { securityGroupsFor } from '../settings/guest-settings.ts'
import { type CloudstackClient, createCloudstackClient, isNotFound, type Parameters } from './cloudstack-client.ts'
import { jobError } from './cloudstack-error.ts'
import type { CloudstackSettings } from './cloudstack-settings.ts'
import {
  Account,
  decodeFlavors,
  decodeImages,
  decodeInstance,
  decodeQuota,
  displayName,
  ServiceOffering,
  Template,
  VirtualMachine,
} from './decode.ts'

/** Maximum user-data size. By default CloudStack accepts 32 KB of base64. */
const MAX_USER_DATA_BYTES = 24 * 1024
/** Maximum number of deploy job IDs to remember. Only the job records why a machine failed. */
const MAX_JOBS = 10_000

const DeployResponse = Type.Object({ id: Type.String({ minLength: 1 }), jobid: Type.Optional(Type.String()) })
const Zone = Type.Object({ id: Type.String({ minLength: 1 }), name: Type.String() })

/**
 * Opens the driver for one account or project in one CloudStack zone.
 *
 * @throws {ConfigError} if the keys or certificates cannot be read
 */
export async function openCloudstackCloud(settings: CloudstackSettings, clock: Clock): Promise<Cloud> {
  const { certificates, credentials, endpoint } = settings
  const ca = certificates === undefined ? {} : { ca: await readFile(certificates, 'utf8') }
  const readKey = async () => {
    const { apikey, secretkey } = await readKeys(credentials, ['apikey', 'secretkey'])
    return { apiKey: apikey, secretKey: new Secret(secretkey) }
  }
  await readKey()
  const client = createCloudstackClient(endpoint, readKey, createCloudHttp({ clock, ...ca }), clock)
  return createCloudstackCloud(client, settings)
}

/** Creates the driver. Host names are unique per network, so CloudStack rejects a second create for the same record. */
export function createCloudstackCloud(client: CloudstackClient, settings: CloudstackSettings): Cloud {
  const projectScope: Parameters = settings.project === undefined ? {} : { projectid: settings.project }
  const jobs = new Map<string, string>()

  const listMachines = async (parameters: Parameters, signal: AbortSignal): Promise<readonly Instance[]> => {
    const query = { command: 'listVirtualMachines', key: 'virtualmachine', row: VirtualMachine }
    const found = await client.list(query, { ...projectScope, details: 'nics', ...parameters }, signal)
    return found.map(decodeInstance).filter((instance) => instance !== undefined)
  }
  const find = async (name: string, signal: AbortSignal) =>
    (await listMachines({ name }, signal)).filter(({ tags }) => tags?.name === name)
  const withFailure = async (instance: Instance, signal: AbortSignal): Promise<Instance> =>
    instance.state === 'failed'
      ? { ...instance, failure: await readFailure(client, jobs.get(instance.id), signal) }
      : instance
  const get = async (id: string, signal: AbortSignal) => {
    const found = await ignoreNotFound(listMachines({ id }, signal))
    const instance = found?.find((item) => item.id === id)
    return instance === undefined ? undefined : withFailure(instance, signal)
  }

  return {
    traits: { maxUserDataBytes: MAX_USER_DATA_BYTES, isCreateRepeatable: true, hasConsoles: false, hasSpot: false },
    async account(signal) {
      const [{ id }, zone] = await Promise.all([
        readAccount(client, settings, signal),
        findZone(client, settings, signal),
      ])
      return { id, region: zone.name }
    },
    catalog: (signal) => readCatalog(client, settings, signal),
    async create(request, signal) {
      const parameters = {
        ...projectScope,
        ...deployRequest(request, settings),
        zoneid: (await findZone(client, settings, signal)).id,
      }
      try {
        const response = decodeDeployResponse(await client.call('deployVirtualMachine', parameters, signal))
        if (response.jobid !== undefined) jobs.set(response.id, response.jobid)
        for (const oldest of jobs.keys()) if (jobs.size > MAX_JOBS) jobs.delete(oldest)
        return response.id
      } catch (error) {
        if (!(error instanceof CloudError) || error.code !== 'conflict') throw error
        const [previous] = await find(request.tags.name, signal)
        if (previous === undefined) throw error
        // An earlier request created the machine but did not start it.
        if (previous.state === 'stopped') await client.call('startVirtualMachine', { id: previous.id }, signal)
        return previous.id
      }
    },
    find: async ({ name }, _reservation, signal) =>
      Promise.all((await find(name, signal)).map((instance) => withFailure(instance, signal))),
    get,
    ...powerOperations({
      get,
      send: (action, { id }, signal) => client.run(`${action}VirtualMachine`, { id }, signal),
    }),
    list: async (signal) =>
      (await listMachines({ keyword: 'muster-' }, signal)).filter(({ tags }) => tags !== undefined),
    async delete(id, signal) {
      await ignoreNotFound(
        client.call('destroyVirtualMachine', { id, expunge: 'true' }, signal).catch((error: unknown) => {
          if (!(error instanceof CloudError) || error.code !== 'denied') throw error
          // Without permission to expunge, the machine counts against the quota for another day.
          return client.call('destroyVirtualMachine', { id }, signal)
        }),
      )
    },
    // The root disk and the addresses are deleted with the machine.
    release: async () => undefined,
    // CloudStack has no API for console output.
    console: async () => undefined,
  }
}

function deployRequest(
  { tags, flavor, image, userData, isPublic, isGuest = false }: CreateRequest,
  settings: CloudstackSettings,
): Parameters {
  const { networks, public_networks: external, disk_gib: disk } = settings
  const groups = securityGroupsFor({ isGuest }, settings)
  const networkIds = isPublic && external.length > 0 ? external : networks
  return {
    name: tags.name,
    displayname: displayName(tags),
    serviceofferingid: flavor,
    templateid: image,
    userdata: Buffer.from(userData.reveal()).toString('base64'),
    ...(networkIds.length === 0 ? {} : { networkids: networkIds.join(',') }),
    ...(groups.length === 0 ? {} : { securitygroupids: groups.join(',') }),
    ...(disk === undefined ? {} : { rootdisksize: String(disk) }),
  }
}

function decodeDeployResponse(response: unknown): Static<typeof DeployResponse> {
  try {
    return decodeResponse(DeployResponse, response, 'CloudStack')
  } catch (cause) {
    throw new CloudError('ambiguous', 'CloudStack accepted the request but did not return a machine ID', {
      cause,
    })
  }
}

/** Returns the response, or undefined if CloudStack reports that the machine does not exist. */
async function ignoreNotFound<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response
  } catch (error) {
    if (isNotFound(error)) return undefined
    throw error
  }
}

async function readFailure(client: CloudstackClient, jobid: string | undefined, signal: AbortSignal) {
  const job = jobid === undefined ? undefined : await client.job(jobid, signal)
  const { code, message } = job?.type === 'failed' ? job.error : jobError(undefined)
  return { code, message }
}

/** Reads the configured project, or else the account that the key belongs to. */
async function readAccount(client: CloudstackClient, { project }: CloudstackSettings, signal: AbortSignal) {
  const query = project === undefined ? {} : { id: project }
  const list = project === undefined ? ACCOUNTS : PROJECTS
  const [found] = await client.list(list, query, signal)
  if (found !== undefined) return found
  throw new CloudError('invalid', `CloudStack returned no ${project === undefined ? 'account' : `project ${project}`}`)
}

const ACCOUNTS = { command: 'listAccounts', key: 'account', row: Account }
const PROJECTS = { command: 'listProjects', key: 'project', row: Account }

async function findZone(client: CloudstackClient, { zone }: CloudstackSettings, signal: AbortSignal) {
  const zones = await client.list({ command: 'listZones', key: 'zone', row: Zone }, { available: 'true' }, signal)
  const found = zones.filter(({ id, name }) => zone === undefined || id === zone || name === zone)
  const [first] = found
  if (first !== undefined && found.length === 1) return first
  const missing = zone === undefined ? 'no single zone' : `no zone ${zone}`
  throw new CloudError('invalid', `CloudStack has ${missing} for this account`, {
    hint: `Set "zone" to one of: ${zones.map(({ name }) => name).join(', ')}.`,
  })
}

async function readCatalog(client: CloudstackClient, settings: CloudstackSettings, signal: AbortSignal) {
  const { id: zoneid } = await findZone(client, settings, signal)
  const projectScope: Parameters = settings.project === undefined ? {} : { projectid: settings.project }
  const offerings = { command: 'listServiceOfferings', key: 'serviceoffering', row: ServiceOffering }
  const templates = { command: 'listTemplates', key: 'template', row: Template }
  const [flavors, images, account] = await Promise.all([
    client.list(offerings, { ...projectScope, zoneid }, signal),
    client.list(templates, { ...projectScope, zoneid, templatefilter: settings.templates }, signal),
    readAccount(client, settings, signal),
  ])
  return { flavors: decodeFlavors(flavors, settings), images: decodeImages(images), quota: decodeQuota(account) }
}
