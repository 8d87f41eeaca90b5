import { readFile } from 'node:fs/promises'
import { Secret } from '@muster/protocol/secret.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { type Static, Type } from 'typebox'
import type { Cloud, CreateOrder, Instance } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { createCloudHttp } from '../../http/cloud-http.ts'
import { decodeAnswer } from '../../http/decode-answer.ts'
import { readKeys } from '../key-file.ts'
import { type CloudstackClient, createCloudstackClient, isNotFound, type Parameters } from './cloudstack-client.ts'
import { failureOf } from './cloudstack-error.ts'
import type { CloudstackSettings } from './cloudstack-settings.ts'
import {
  Account,
  decodeFlavors,
  decodeImages,
  decodeInstance,
  decodeRoom,
  displayName,
  ServiceOffering,
  Template,
  VirtualMachine,
} from './decode.ts'

/** CloudStack takes 32 KB of base64, unless its operators have changed that. */
const MAX_USER_DATA_BYTES = 24 * 1024
/** Machines whose first job is remembered: it alone knows why one has failed. */
const MAX_JOBS = 10_000

const Deployed = Type.Object({ id: Type.String({ minLength: 1 }), jobid: Type.Optional(Type.String()) })
const Job = Type.Object({ jobstatus: Type.Number(), jobresult: Type.Optional(Type.Unknown()) })
const Zone = Type.Object({ id: Type.String({ minLength: 1 }), name: Type.String() })
const JOB_FAILED = 2

/**
 * The machines of an account or project in one zone of a CloudStack.
 *
 * @throws {ConfigError} keys or certificates that cannot be read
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

/** The host name of a machine is unique in its network, so a second request for the same place is refused. */
export function createCloudstackCloud(client: CloudstackClient, settings: CloudstackSettings): Cloud {
  const owner: Parameters = settings.project === undefined ? {} : { projectid: settings.project }
  const jobs = new Map<string, string>()

  const listMachines = async (parameters: Parameters, signal: AbortSignal): Promise<readonly Instance[]> => {
    const which = { command: 'listVirtualMachines', key: 'virtualmachine', row: VirtualMachine }
    const found = await client.list(which, { ...owner, details: 'nics', ...parameters }, signal)
    return found.map(decodeInstance).filter((instance) => instance !== undefined)
  }
  const find = async (name: string, signal: AbortSignal) =>
    (await listMachines({ name }, signal)).filter(({ mark }) => mark?.name === name)
  const withFailure = async (instance: Instance, signal: AbortSignal): Promise<Instance> =>
    instance.state === 'failed'
      ? { ...instance, failure: await readFailure(client, jobs.get(instance.id), signal) }
      : instance

  return {
    traits: { maxUserDataBytes: MAX_USER_DATA_BYTES, isCreateRepeatable: true, hasConsoles: false, hasSpot: false },
    async account(signal) {
      const [{ id }, zone] = await Promise.all([
        readAccount(client, settings, signal),
        findZone(client, settings, signal),
      ])
      return { id, region: zone.name }
    },
    offer: (signal) => readOffer(client, settings, signal),
    async create(order, signal) {
      const request = {
        ...owner,
        ...deployRequest(order, settings),
        zoneid: (await findZone(client, settings, signal)).id,
      }
      try {
        const answer = decodeDeployed(await client.ask('deployVirtualMachine', request, signal))
        if (answer.jobid !== undefined) jobs.set(answer.id, answer.jobid)
        for (const oldest of jobs.keys()) if (jobs.size > MAX_JOBS) jobs.delete(oldest)
        return answer.id
      } catch (error) {
        if (!(error instanceof CloudError) || error.code !== 'conflict') throw error
        const [former] = await find(order.mark.name, signal)
        if (former === undefined) throw error
        // Made by an earlier request that got no further.
        if (former.state === 'stopped') await client.ask('startVirtualMachine', { id: former.id }, signal)
        return former.id
      }
    },
    find: async ({ name }, _reservation, signal) =>
      Promise.all((await find(name, signal)).map((instance) => withFailure(instance, signal))),
    async look(id, signal) {
      const found = await orGone(listMachines({ id }, signal))
      const instance = found?.find((one) => one.id === id)
      return instance === undefined ? undefined : withFailure(instance, signal)
    },
    list: async (signal) =>
      (await listMachines({ keyword: 'muster-' }, signal)).filter(({ mark }) => mark !== undefined),
    async remove(id, signal) {
      await orGone(
        client.ask('destroyVirtualMachine', { id, expunge: 'true' }, signal).catch((error: unknown) => {
          if (!(error instanceof CloudError) || error.code !== 'denied') throw error
          // Without the right to wipe it, the machine counts against the account for another day.
          return client.ask('destroyVirtualMachine', { id }, signal)
        }),
      )
    },
    // The system's disk and the addresses end with the machine.
    release: async () => undefined,
    // CloudStack shows consoles to people only.
    console: async () => undefined,
  }
}

function deployRequest(
  { mark, flavor, image, userData, isPublic }: CreateOrder,
  settings: CloudstackSettings,
): Parameters {
  const { networks, public_networks: outside, security_groups: groups, disk_gib: disk } = settings
  const chosen = isPublic && outside.length > 0 ? outside : networks
  return {
    name: mark.name,
    displayname: displayName(mark),
    serviceofferingid: flavor,
    templateid: image,
    userdata: Buffer.from(userData.reveal()).toString('base64'),
    ...(chosen.length === 0 ? {} : { networkids: chosen.join(',') }),
    ...(groups.length === 0 ? {} : { securitygroupids: groups.join(',') }),
    ...(disk === undefined ? {} : { rootdisksize: String(disk) }),
  }
}

function decodeDeployed(answer: unknown): Static<typeof Deployed> {
  try {
    return decodeAnswer(Deployed, answer, 'CloudStack')
  } catch (cause) {
    throw new CloudError('ambiguous', 'CloudStack accepted the request, but did not return the id of the machine', {
      cause,
    })
  }
}

/** The answer, or undefined when CloudStack says that there is no such machine. */
async function orGone<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer
  } catch (error) {
    if (isNotFound(error)) return undefined
    throw error
  }
}

async function readFailure(client: CloudstackClient, jobid: string | undefined, signal: AbortSignal) {
  if (jobid === undefined) return failureOf(undefined)
  const job = decodeAnswer(Job, await client.ask('queryAsyncJobResult', { jobid }, signal), 'CloudStack')
  return failureOf(job.jobstatus === JOB_FAILED ? job.jobresult : undefined)
}

/** The account of the key, or the project of the settings. */
async function readAccount(client: CloudstackClient, { project }: CloudstackSettings, signal: AbortSignal) {
  const which = project === undefined ? {} : { id: project }
  const list = project === undefined ? ACCOUNTS : PROJECTS
  const [found] = await client.list(list, which, signal)
  if (found !== undefined) return found
  throw new CloudError('invalid', `CloudStack shows no ${project === undefined ? 'account' : `project ${project}`}`)
}

const ACCOUNTS = { command: 'listAccounts', key: 'account', row: Account }
const PROJECTS = { command: 'listProjects', key: 'project', row: Account }

async function findZone(client: CloudstackClient, { zone }: CloudstackSettings, signal: AbortSignal) {
  const zones = await client.list({ command: 'listZones', key: 'zone', row: Zone }, { available: 'true' }, signal)
  const found = zones.filter(({ id, name }) => zone === undefined || id === zone || name === zone)
  const [first] = found
  if (first !== undefined && found.length === 1) return first
  const wish = zone === undefined ? 'no single zone' : `no zone ${zone}`
  throw new CloudError('invalid', `This CloudStack has ${wish} for the account`, {
    hint: `Set zone to one of: ${zones.map(({ name }) => name).join(', ')}.`,
  })
}

async function readOffer(client: CloudstackClient, settings: CloudstackSettings, signal: AbortSignal) {
  const { id: zoneid } = await findZone(client, settings, signal)
  const owner: Parameters = settings.project === undefined ? {} : { projectid: settings.project }
  const offerings = { command: 'listServiceOfferings', key: 'serviceoffering', row: ServiceOffering }
  const templates = { command: 'listTemplates', key: 'template', row: Template }
  const [flavors, images, account] = await Promise.all([
    client.list(offerings, { ...owner, zoneid }, signal),
    client.list(templates, { ...owner, zoneid, templatefilter: settings.templates }, signal),
    readAccount(client, settings, signal),
  ])
  return { flavors: decodeFlavors(flavors, settings), images: decodeImages(images), room: decodeRoom(account) }
}
