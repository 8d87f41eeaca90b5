import { type Static, Type } from 'typebox'
import type { Cloud, CreateRequest, Instance } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { unlessGone } from '../../cloud/deletion.ts'
import { powerOperations } from '../../cloud/power.ts'
import { unknownValues } from '../../cloud/setting-problems.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import type { DriverContext } from '../driver.ts'
import { securityGroupsFor } from '../settings/guest-settings.ts'
import { checkNetworks } from './check-settings.ts'
import type { CloudstackClient, Parameters } from './cloudstack-client.ts'
import { isUnknownEntity } from './cloudstack-error.ts'
import type { CloudstackSettings } from './cloudstack-settings.ts'
import { connectCloudstack } from './connect.ts'
import { createDataVolumes } from './data-volumes.ts'
import {
  Account,
  decodeFlavors,
  decodeImages,
  decodeInstance,
  decodeQuota,
  decodeVolumeQuota,
  displayName,
  ServiceOffering,
  Template,
  VirtualMachine,
} from './decode.ts'
import { createMachineJobs } from './jobs.ts'

/** Maximum user-data size. By default CloudStack accepts 32 KB of base64. */
const MAX_USER_DATA_BYTES = 24 * 1024

const DeployResponse = Type.Object({ id: Type.String({ minLength: 1 }), jobid: Type.Optional(Type.String()) })
const Zone = Type.Object({
  id: Type.String({ minLength: 1 }),
  name: Type.String(),
  networktype: Type.Optional(Type.String()),
  securitygroupsenabled: Type.Optional(Type.Boolean()),
})

/**
 * Opens the driver for one account or project in one CloudStack zone.
 *
 * @throws {ConfigError} if the keys or certificates cannot be read
 */
export async function openCloudstackCloud(settings: CloudstackSettings, context: DriverContext): Promise<Cloud> {
  return createCloudstackCloud(await connectCloudstack(settings, context), settings)
}

/** Creates the driver. Host names are unique per network, so CloudStack rejects a second create for the same record. */
export function createCloudstackCloud(client: CloudstackClient, settings: CloudstackSettings): Cloud {
  const projectScope: Parameters = settings.project === undefined ? {} : { projectid: settings.project }
  const jobs = createMachineJobs(client)

  const listMachines = async (parameters: Parameters, signal: AbortSignal): Promise<readonly Instance[]> => {
    const query = { command: 'listVirtualMachines', key: 'virtualmachine', row: VirtualMachine }
    const found = await client.list(query, { ...projectScope, details: 'nics', ...parameters }, signal)
    const instances = found.map(decodeInstance).filter((instance) => instance !== undefined)
    return Promise.all(instances.map((instance) => jobs.withDeployState(instance, signal)))
  }
  const find = async (name: string, signal: AbortSignal) =>
    (await listMachines({ name }, signal)).filter(({ tags }) => tags?.name === name)
  const get = async (id: string, signal: AbortSignal) => {
    // Depending on its history and on the release, a machine that is gone yields an error or an empty list.
    const found = await listMachines({ id }, signal).catch((error: unknown) => {
      if (isUnknownEntity(error, 'id')) return []
      throw error
    })
    return found.find((item) => item.id === id)
  }
  /** CloudStack rejects a size below that of the template, and an offering's fixed size cannot be changed. */
  const rootDiskSize = async (
    { diskGiB = 0, flavor, image }: CreateRequest,
    signal: AbortSignal,
  ): Promise<Parameters> => {
    const sizeGiB = Math.max(diskGiB, settings.disk_gib ?? 0)
    if (sizeGiB === 0) return {}
    const [[offering], [template]] = await Promise.all([
      client.list(OFFERINGS, { ...projectScope, id: flavor }, signal),
      client.list(TEMPLATES, { ...projectScope, id: image, templatefilter: settings.templates }, signal),
    ])
    return offering?.rootdisksize || (template?.size ?? 0) >= sizeGiB * 1024 ** 3
      ? {}
      : { rootdisksize: String(sizeGiB) }
  }
  const disks = createDataVolumes(client, settings, {
    scope: projectScope,
    zoneId: async (signal) => (await findZone(client, settings, signal)).id,
    quota: async (signal) => decodeVolumeQuota(await readAccount(client, settings, signal)),
    getMachine: get,
  })

  return {
    traits: { maxUserDataBytes: MAX_USER_DATA_BYTES, isCreateRepeatable: true, hasConsoles: false, hasSpot: false },
    volumes: disks.volumes,
    async account(signal) {
      const [{ id }, zone] = await Promise.all([
        readAccount(client, settings, signal),
        findZone(client, settings, signal),
      ])
      return { id, region: zone.name }
    },
    catalog: (signal) => readCatalog(client, settings, signal),
    async checkSettings(signal) {
      const zone = await findZone(client, settings, signal)
      const offerings = await client.list(OFFERINGS, { ...projectScope, zoneid: zone.id }, signal)
      const names = decodeFlavors(offerings, { ...settings, flavors: new Map() }).map(({ name }) => name)
      const networkProblems = await checkNetworks(client, settings, zone, projectScope, signal)
      return [
        ...unknownValues('flavors', settings.flavors.keys(), names),
        ...networkProblems,
        ...(await disks.checkSettings(signal)),
      ]
    },
    async create(request, signal) {
      if (request.keepsDisk === true) await requirePersistentDisk(client, projectScope, request.flavor, signal)
      const zone = await findZone(client, settings, signal)
      const parameters = {
        ...projectScope,
        ...deployRequest(request, settings, zone),
        ...(await rootDiskSize(request, signal)),
      }
      try {
        const response = decodeDeployResponse(await client.call('deployVirtualMachine', parameters, signal))
        if (response.jobid !== undefined) jobs.onDeployed(response.id, response.jobid)
        return response.id
      } catch (error) {
        if (!(error instanceof CloudError) || error.code !== 'conflict') throw error
        const [previous] = await find(request.tags.name, signal)
        if (previous === undefined) throw error
        // An earlier request created the machine but did not start it.
        if (previous.state === 'stopped') {
          jobs.onDeployed(previous.id, await client.startJob('startVirtualMachine', { id: previous.id }, signal))
        }
        return previous.id
      }
    },
    find: ({ name }, _reservation, signal) => find(name, signal),
    get,
    ...powerOperations({ get, send: (action, { id }, signal) => jobs.power(action, id, signal) }),
    list: async (signal) =>
      (await listMachines({ keyword: 'muster-' }, signal)).filter(({ tags }) => tags !== undefined),
    delete: (id, signal) => unlessGone(jobs.destroy(id, signal), () => get(id, signal)),
    // The root disk and the addresses are deleted with the machine.
    release: async () => undefined,
    // CloudStack has no API for console output.
    console: async () => undefined,
  }
}

function deployRequest(
  { tags, flavor, image, userData, isPublic, isGuest = false }: CreateRequest,
  settings: CloudstackSettings,
  zone: Static<typeof Zone>,
): Parameters {
  const { networks, public_networks: external } = settings
  const groups = [
    ...securityGroupsFor({ isGuest }, settings),
    ...(isPublic && !isGuest ? settings.public_security_groups : []),
  ]
  const networkIds = isPublic && external.length > 0 ? external : networks
  return {
    name: tags.name,
    displayname: displayName(tags),
    serviceofferingid: flavor,
    templateid: image,
    userdata: Buffer.from(userData.reveal()).toString('base64'),
    zoneid: zone.id,
    // A basic zone has one network, and rejects a request that names it.
    ...(networkIds.length === 0 || zone.networktype === 'Basic' ? {} : { networkids: networkIds.join(',') }),
    ...(groups.length === 0 ? {} : { securitygroupids: groups.join(',') }),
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

/** @throws {CloudError} invalid - the offering discards the root disk at each reboot */
async function requirePersistentDisk(client: CloudstackClient, scope: Parameters, id: string, signal: AbortSignal) {
  const [offering] = await client.list(OFFERINGS, { ...scope, id }, signal)
  if (offering?.isvolatile !== true) return
  throw new CloudError(
    'invalid',
    `The offering ${offering.name} is volatile: a reboot would erase the machine's disk`,
    {
      hint: 'Choose another flavor for this service, or leave this one out of the "flavors" setting.',
    },
  )
}

/** Reads the configured project, or else the account that the key belongs to. */
export async function readAccount(client: CloudstackClient, { project }: CloudstackSettings, signal: AbortSignal) {
  const query = project === undefined ? {} : { id: project }
  const list = project === undefined ? ACCOUNTS : PROJECTS
  const [found] = await client.list(list, query, signal)
  if (found !== undefined) return found
  throw new CloudError('invalid', `CloudStack returned no ${project === undefined ? 'account' : `project ${project}`}`)
}

const OFFERINGS = { command: 'listServiceOfferings', key: 'serviceoffering', row: ServiceOffering }
const TEMPLATES = { command: 'listTemplates', key: 'template', row: Template }
const ACCOUNTS = { command: 'listAccounts', key: 'account', row: Account }
const PROJECTS = { command: 'listProjects', key: 'project', row: Account }

/** Finds the configured zone, or else the only one. @throws {CloudError} invalid */
export async function findZone(client: CloudstackClient, { zone }: CloudstackSettings, signal: AbortSignal) {
  const zones = await client.list({ command: 'listZones', key: 'zone', row: Zone }, { available: 'true' }, signal)
  const found = zones.filter(({ id, name }) => zone === undefined || id === zone || name === zone)
  const [first] = found
  if (first !== undefined && found.length === 1) return first
  const missing = zone === undefined ? 'no single zone' : `no zone ${zone}`
  throw new CloudError('invalid', `CloudStack has ${missing} for this account`, {
    hint: `Set "zone" (with the CLI: --set zone=NAME) to one of: ${zones.map(({ name }) => name).join(', ')}.`,
  })
}

async function readCatalog(client: CloudstackClient, settings: CloudstackSettings, signal: AbortSignal) {
  const { id: zoneid } = await findZone(client, settings, signal)
  const projectScope: Parameters = settings.project === undefined ? {} : { projectid: settings.project }
  const [flavors, images, own, account] = await Promise.all([
    client.list(OFFERINGS, { ...projectScope, zoneid }, signal),
    client.list(TEMPLATES, { ...projectScope, zoneid, templatefilter: settings.templates }, signal),
    client.list(TEMPLATES, { ...projectScope, zoneid, templatefilter: 'self' }, signal),
    readAccount(client, settings, signal),
  ])
  return {
    flavors: decodeFlavors(flavors, settings),
    images: decodeImages(images, new Set(own.map(({ id }) => id))),
    quota: decodeQuota(account),
  }
}
