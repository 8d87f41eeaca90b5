import { readFile } from 'node:fs/promises'
import { plainScriptOf } from '@muster/contexts/bootstrap/launch-script.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import type { Cloud, Image, SettingProblem } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { asynchronousDelete } from '../../cloud/deletion.ts'
import { type ImageEvidence, identifyImage } from '../../cloud/identify-image.ts'
import { powerOperations } from '../../cloud/power.ts'
import { RecentIds } from '../../cloud/recent-ids.ts'
import { unknownValues } from '../../cloud/setting-problems.ts'
import { type CloudHttp, createCloudHttp } from '../../http/cloud-http.ts'
import type { DriverContext } from '../driver.ts'
import { readCredentialsFile } from '../settings/credentials-file.ts'
import { chooseNetwork, requireNoProblems } from '../settings/existing-network.ts'
import { checkGpuDevices } from '../settings/gpu-settings.ts'
import { createDatablocks, DEFAULT_DATASTORE } from './datablocks.ts'
import {
  ALL_READABLE,
  createOpennebulaClient,
  listNetworks,
  type OpennebulaClient,
  OWNED_BY_USER,
  type PoolEntry,
  readQuotaOwners,
  readUser,
} from './opennebula-client.ts'
import { NOT_FOUND } from './opennebula-error.ts'
import { type OpennebulaSettings, SESSION_FORMAT } from './opennebula-settings.ts'
import { quotaOf } from './quotas.ts'
import { extraTemplate, instanceOf, type OpennebulaInstance, usesCopy, vector } from './virtual-machines.ts'
import { childAt, numberAt, parseXml, textAt, type XmlElement } from './xml.ts'

/** Maximum user-data size. One database field stores the whole VM, with up to two copies of the user-data. */
const MAX_USER_DATA_BYTES = 24 * 1024
/** The state filter of VM queries. */
const NOT_DONE = -1
/** The type of the datastores that hold images. */
const IMAGE_DATASTORE = 0
/** The ID of the cloud's administrator, and of the administrators' group. */
const ONEADMIN = '0'
/** A plain `reboot` only signals the guest, which does not help one that hangs. */
const POWER_ACTIONS = { start: 'resume', stop: 'poweroff', reboot: 'reboot-hard' } as const

/**
 * Opens the driver for one OpenNebula user.
 *
 * @throws {ConfigError} if the credentials cannot be read, or `public_network` is set without `network`
 */
export async function openOpennebulaCloud(settings: OpennebulaSettings, context: DriverContext): Promise<Cloud> {
  const { session, http } = await connectOpennebula(settings, context)
  return createOpennebulaCloud(settings, session, http)
}

/** Reads the credentials and certificates. @throws {ConfigError} as `openOpennebulaCloud` does */
export async function connectOpennebula(
  settings: OpennebulaSettings,
  { clock, environment, isRetrying }: DriverContext,
): Promise<{ readonly session: Secret; readonly http: CloudHttp }> {
  if (settings.public_network !== undefined && settings.network === undefined) {
    throw new ConfigError('missing', 'The "network" setting is missing', {
      hint: 'If you set "public_network", set "network" too. Together they replace the template\'s networks.',
    })
  }
  const text = (await readCredentialsFile(settings.credentials, settings.check_permissions)).trim()
  if (!SESSION_FORMAT.test(text)) {
    throw new ConfigError('invalid', `${settings.credentials} must contain one line: user:password`)
  }
  const ca = settings.certificates === undefined ? {} : { ca: await readFile(settings.certificates, 'utf8') }
  return { session: new Secret(text), http: createCloudHttp({ clock, environment, isRetrying, ...ca }) }
}

/**
 * Creates the driver. Images are OpenNebula VM templates. Names are not unique and there is no idempotency token, so a
 * create is never retried after a lost response.
 *
 * @param session - `user:password`
 */
export function createOpennebulaCloud(
  settings: Omit<OpennebulaSettings, 'credentials' | 'certificates'>,
  session: Secret,
  http: CloudHttp,
): Cloud {
  const client = createOpennebulaClient(settings.endpoint, session, http)
  /** VMs that were sent a shutdown request. One that ignores it returns to RUNNING, and is then powered off. */
  const shutDownIds = new RecentIds<true>()
  const get = async (id: string, signal: AbortSignal) => {
    // Any other text would become the number of some other VM, such as 0.
    if (!/^\d+$/.test(id)) throw new CloudError('invalid', `"${id}" is not a VM ID`)
    const call = { method: 'one.vm.info', parameters: [Number(id)], toleratedCodes: [NOT_FOUND] }
    const response = await client.call(call, signal)
    return response === undefined ? undefined : instanceOf(parseXml(String(response)))
  }
  const list = async (signal: AbortSignal) => {
    const found = (await listMachines(client, signal)).map(instanceOf)
    return found.filter((instance) => instance?.tags !== undefined).filter((instance) => instance !== undefined)
  }
  const networkId = async (setting: 'network' | 'public_network', signal: AbortSignal) => {
    const value = settings[setting]
    if (value === undefined || /^\d+$/.test(value)) return value
    const { network, problems } = chooseNetwork(await listNetworks(client, signal), setting, value)
    requireNoProblems(problems)
    return network?.id
  }
  return {
    traits: { maxUserDataBytes: MAX_USER_DATA_BYTES, isCreateRepeatable: false, hasConsoles: false, hasSpot: false },
    volumes: createDatablocks(client, settings, get),
    async account(signal) {
      const user = await readUser(client, signal)
      return { id: `${textAt(user, 'NAME')} (${textAt(user, 'ID')})`, region: new URL(settings.endpoint).host }
    },
    async catalog(signal) {
      const templates = await client.pool('one.templatepool.info', ALL_READABLE, [], signal)
      const owners = await readQuotaOwners(client, signal)
      const [user] = owners
      return {
        flavors: settings.sizes,
        images: (templates ?? []).map((template) => imageOf(template, textAt(user, 'ID'))),
        quota: quotaOf(owners),
      }
    },
    async checkSettings(signal) {
      const problems = [
        ...(await checkDatastore(client, settings.volume_datastore, signal)),
        ...checkGpuDevices(settings.sizes, settings.gpu_devices, () => 1),
      ]
      const configured = (['network', 'public_network'] as const).filter((setting) => settings[setting] !== undefined)
      if (configured.length === 0) return problems
      const networks = await listNetworks(client, signal)
      const known = networks.flatMap(({ id, name }) => [id, name])
      const choices = networks.map(({ id, name }) => `${id} (${name})`)
      return [
        ...configured.flatMap((setting) => unknownValues(setting, [String(settings[setting])], known, choices)),
        ...problems,
      ]
    },
    async create(request, signal) {
      const template = /^\d{1,9}$/.test(request.image) ? Number(request.image) : undefined
      if (template === undefined) throw new CloudError('invalid', `${request.image} is not a template ID`)
      const networks = {
        network: await networkId('network', signal),
        public_network: await networkId('public_network', signal),
      }
      const disks = await growRootDisk(client, template, Math.max(request.diskGiB ?? 0, settings.disk_gib ?? 0), signal)
      const extra = [extraTemplate(request, { ...settings, ...networks }), ...disks].join('\n')
      const texts = [request.userData.reveal(), plainScriptOf(request.userData.reveal()) ?? '']
      const secrets = [extra, ...texts, ...texts.map((text) => Buffer.from(text).toString('base64'))]
      // The two flags: do not put the VM on hold, and do not make a persistent copy of the template.
      const parameters = [template, request.tags.name, false, extra, false]
      const call = { method: 'one.template.instantiate', parameters, isRepeatable: false, secrets }
      const id = await client.call(call, signal)
      if (typeof id === 'number') return String(id)
      throw new CloudError('ambiguous', 'OpenNebula accepted the request but did not return a VM ID')
    },
    find: async ({ name }, _, signal) => (await list(signal)).filter(({ tags }) => tags?.name === name),
    get,
    ...powerOperations({
      get,
      async send(action, { id, state }, signal) {
        const name = action === 'stop' && shutDownIds.has(id) ? 'poweroff-hard' : POWER_ACTIONS[action]
        // A VM whose state is unknown cannot be reset, but it can be booted again.
        const parameters = [action === 'reboot' && state === 'unknown' ? POWER_ACTIONS.start : name, Number(id)]
        await client.call({ method: 'one.vm.action', parameters }, signal)
        if (action === 'stop') shutDownIds.set(id, true)
        else shutDownIds.delete(id)
      },
    }),
    list,
    delete: asynchronousDelete({
      get,
      async send(instance, signal) {
        const { id, state } = instance
        if (state === 'failed') requireSavedVolumes(instance)
        // OpenNebula refuses to terminate a VM in any transient state, including that of a termination.
        if (state !== 'ending')
          await client.call({ method: 'one.vm.action', parameters: ['terminate-hard', Number(id)] }, signal)
      },
      errorOf: ({ lastError }) => lastError,
    }),
    // The template's disks and the addresses are released with the VM.
    release: async () => undefined,
    console: async () => undefined,
  }
}

/** Returns the attributes that give a template's first disk at least this size. They replace all of its disks. */
async function growRootDisk(
  client: OpennebulaClient,
  template: number,
  sizeGiB: number,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (sizeGiB === 0) return []
  const readDisks = async (isExtended: boolean) => {
    const response = await client.call({ method: 'one.template.info', parameters: [template, isExtended] }, signal)
    return childAt(parseXml(String(response)), 'TEMPLATE')?.children.filter(({ name }) => name === 'DISK') ?? []
  }
  // Only the extended form has the size of the image, but it also has attributes that a user may not send.
  const [root] = await readDisks(true)
  const sizeMiB = sizeGiB * 1024
  if ((numberAt(root, 'SIZE') ?? 0) >= sizeMiB) return []
  return (await readDisks(false)).map(({ children }, index) => {
    const parts = Object.fromEntries(children.map(({ name, text }) => [name, text]))
    return vector('DISK', index === 0 ? { ...parts, SIZE: String(sizeMiB) } : parts)
  })
}

/** In a failure state, including that of a failed termination, terminating a VM erases its disks without saving them. */
function requireSavedVolumes({ id, unsavedVolumes, lastError }: OpennebulaInstance): void {
  if (unsavedVolumes.length === 0) return
  throw new CloudError(
    'unavailable',
    `VM ${id} has failed, and has the only current copy of volume ${unsavedVolumes.join(', ')}. Ask the cloud's operators to run "onevm recover --retry ${id}": ${lastError ?? 'no reason given'}`,
    { hint: `"onevm terminate ${id}" discards every change since the volume was attached.` },
  )
}

/** Checks that the datastore for volumes is an image datastore that the user may use, and that it survives a host. */
export async function checkDatastore(
  client: OpennebulaClient,
  configured: number | undefined,
  signal: AbortSignal,
): Promise<readonly SettingProblem[]> {
  const setting = 'volume_datastore'
  const id = String(configured ?? DEFAULT_DATASTORE)
  const pool = parseXml(String(await client.call({ method: 'one.datastorepool.info', parameters: [] }, signal)))
  const usable = pool.children.filter((datastore) => numberAt(datastore, 'TYPE') === IMAGE_DATASTORE)
  const ids = usable.map((datastore) => textAt(datastore, 'ID') ?? '')
  const choices = usable.map((datastore, at) => `${ids[at]} (${textAt(datastore, 'NAME')})`)
  const unknown = unknownValues(setting, [id], ids, choices)
  // A cloud that is used without volumes needs no datastore.
  if (unknown.length > 0) return unknown.map((problem) => ({ ...problem, isWarning: configured === undefined }))
  if (!usesCopy(childAt(usable[ids.indexOf(id)], 'TEMPLATE'))) return []
  const message = `datastore ${id} copies a volume to its machine's host, so all changes can be lost with that host`
  return [{ setting, isWarning: true, message, hint: 'Use a shared datastore, such as Ceph or NFS.' }]
}

/** Lists all VMs. Very old servers omit the tags from the list, so each VM is then fetched individually. */
async function listMachines(client: OpennebulaClient, signal: AbortSignal): Promise<readonly XmlElement[]> {
  const extended = await client.pool('one.vmpool.infoextended', OWNED_BY_USER, [NOT_DONE], signal)
  if (extended !== undefined) return extended.map(({ element }) => element)
  const found: XmlElement[] = []
  const entries = await client.pool('one.vmpool.info', OWNED_BY_USER, [NOT_DONE], signal)
  if (entries === undefined) throw new CloudError('unavailable', 'The server has no method that lists VMs')
  for (const { id } of entries) {
    const call = { method: 'one.vm.info', parameters: [Number(id)], toleratedCodes: [NOT_FOUND] }
    const response = await client.call(call, signal)
    if (response !== undefined) found.push(parseXml(String(response)))
  }
  return found
}

/** By default any user can offer a template to everybody, so only its owner shows whether it is the provider's. */
function sourceOf(template: XmlElement, userId: string | undefined): ImageEvidence['source'] {
  const [owner, group] = [textAt(template, 'UID'), textAt(template, 'GID')]
  const mayEdit = (who: string) => textAt(template, 'PERMISSIONS', `${who}_M`) === '1'
  if (owner === undefined || mayEdit('OTHER')) return 'third-party'
  if (group === ONEADMIN || (owner === ONEADMIN && !mayEdit('GROUP'))) return 'provider'
  return owner === userId ? 'own' : 'third-party'
}

function imageOf({ id, element }: PoolEntry, userId: string | undefined): Image {
  const name = textAt(element, 'NAME') ?? id
  const registered = new Date((numberAt(element, 'REGTIME') ?? 0) * 1000)
  const identity = identifyImage({
    name,
    architecture: textAt(element, 'TEMPLATE', 'OS', 'ARCH'),
    createdAt: registered.toJSON() ?? undefined,
    source: sourceOf(element, userId),
    // Such a template can only be instantiated as a virtual router.
    isSpecial: textAt(element, 'TEMPLATE', 'VROUTER')?.toUpperCase() === 'YES',
  })
  const access = textAt(element, 'PERMISSIONS', 'OTHER_U') === '1' ? { isPublic: true } : {}
  return {
    id,
    name,
    tags: [],
    minDiskGiB: undefined,
    minMemoryMiB: undefined,
    ...access,
    ...identity,
  }
}
