import { plainScriptOf } from '@muster/contexts/bootstrap/launch-script.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { readConfigText } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Cloud, CreateRequest, Image } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { asynchronousDelete } from '../../cloud/deletion.ts'
import { type ImageEvidence, identifyImage } from '../../cloud/identify-image.ts'
import { powerOperations } from '../../cloud/power.ts'
import { RecentIds } from '../../cloud/recent-ids.ts'
import { requireUsableSite } from '../../cloud/site-problems.ts'
import { type CloudHttp, createCloudHttp } from '../../http/cloud-http.ts'
import type { DriverContext } from '../driver.ts'
import { readCredentialsFile } from '../settings/credentials-file.ts'
import { createDatablocks } from './datablocks.ts'
import { extraTemplate, vectorsOf } from './launch-template.ts'
import {
  ALL_READABLE,
  createOpennebulaClient,
  type OpennebulaClient,
  OWNED_BY_USER,
  type PoolEntry,
  readQuotaOwners,
  readUser,
} from './opennebula-client.ts'
import { NOT_FOUND } from './opennebula-error.ts'
import { type OpennebulaSettings, SESSION_FORMAT } from './opennebula-settings.ts'
import { createPendingMachines } from './pending-machines.ts'
import { surveyNetworks, surveyQuota, surveySite, surveyTemplate } from './survey.ts'
import { instanceOf, type OpennebulaInstance } from './virtual-machines.ts'
import { numberAt, parseXml, textAt, type XmlElement } from './xml.ts'

/** Maximum user-data size. One database field stores the whole VM, with up to two copies of the user-data. */
const MAX_USER_DATA_BYTES = 24 * 1024
/** The state filter of VM queries. */
const NOT_DONE = -1
/** The ID of the cloud's administrator, and of the administrators' group. */
const ONEADMIN = '0'
/** A plain `reboot` only signals the guest, which does not help one that hangs. */
const POWER_ACTIONS = { start: 'resume', stop: 'poweroff', reboot: 'reboot-hard' } as const
/** The pauses before each look at a VM whose action oned has queued. */
const ACTION_PAUSES_MS = [20, 50, 100, 200, 400, 800, 1600]

/**
 * Opens the driver for one OpenNebula user.
 *
 * @throws {ConfigError} if the credentials cannot be read, or `public_network` is set without `network`
 */
export async function openOpennebulaCloud(settings: OpennebulaSettings, context: DriverContext): Promise<Cloud> {
  const { session, http } = await connectOpennebula(settings, context)
  return createOpennebulaCloud(settings, session, http, context.clock)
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
  const ca = settings.certificates === undefined ? {} : { ca: await readConfigText(settings.certificates) }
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
  clock: Clock,
): Cloud {
  const client = createOpennebulaClient(settings.endpoint, session, http)
  /** VMs that were sent a shutdown request. One that ignores it returns to RUNNING, and is then powered off. */
  const shutDownIds = new RecentIds<true>()
  const pending = createPendingMachines(clock)
  const read = async (id: string, signal: AbortSignal) => {
    // Any other text would become the number of some other VM, such as 0.
    if (!/^\d+$/.test(id)) throw new CloudError('invalid', `"${id}" is not a VM ID`)
    const call = { method: 'one.vm.info', parameters: [Number(id)], toleratedCodes: [NOT_FOUND] }
    const response = await client.call(call, signal)
    return response === undefined ? undefined : instanceOf(parseXml(String(response)))
  }
  const list = async (signal: AbortSignal) => {
    const found = (await listMachines(client, signal)).map(instanceOf)
    return pending.observe(found.filter((instance) => instance !== undefined).filter(({ tags }) => tags !== undefined))
  }
  const get = async (id: string, signal: AbortSignal) => {
    const found = await read(id, signal)
    const [instance] = pending.observe(found === undefined ? [] : [found])
    if (instance?.isPending !== true || instance.state !== 'failed') return instance
    // Other VMs may have been placed since the last list.
    return (await list(signal)).find((one) => one.id === id) ?? instance
  }
  /** oned accepts an action before the state changes, and a repeated request would meanwhile look like a failure. */
  const act = async (action: string, { id, state }: OpennebulaInstance, signal: AbortSignal) => {
    await client.call({ method: 'one.vm.action', parameters: [action, Number(id)] }, signal)
    if (action === POWER_ACTIONS.reboot) return
    for (const pauseMs of ACTION_PAUSES_MS) {
      if ((await get(id, signal))?.state !== state) return
      await clock.sleep(pauseMs, signal)
    }
  }
  /** Returns the template's ID, and the attributes to merge into it. */
  const prepare = async (
    request: Parameters<typeof extraTemplate>[0] & Pick<CreateRequest, 'image'>,
    signal: AbortSignal,
  ) => {
    if (!/^\d{1,9}$/.test(request.image)) throw new CloudError('invalid', `${request.image} is not a template ID`)
    const template = Number(request.image)
    const site = await surveyTemplate(client, template, signal)
    const needsNetwork = vectorsOf(site.body, 'NIC').length === 0
    const { networks, problems } = await surveyNetworks(client, settings, needsNetwork, signal)
    requireUsableSite(problems)
    const ids = Object.fromEntries(networks.map(({ setting, id }) => [setting, id]))
    const diskGiB = Math.max(request.diskGiB ?? 0, settings.disk_gib ?? 0)
    return { template, extra: extraTemplate({ ...request, diskGiB }, { ...settings, ...ids }, site) }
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
        quota: await surveyQuota(client, settings, owners, signal),
      }
    },
    checkSettings: async (signal) => (await surveySite(client, settings, false, signal)).problems,
    async checkLaunch(launch, signal) {
      await prepare({ ...launch, tags: { name: '', agent: '' }, userData: new Secret(''), isPublic: true }, signal)
    },
    async create(request, signal) {
      const { template, extra } = await prepare(request, signal)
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
      async send(action, instance, signal) {
        const { id, state } = instance
        const name = action === 'stop' && shutDownIds.has(id) ? 'poweroff-hard' : POWER_ACTIONS[action]
        // A VM whose state is unknown cannot be reset, but it can be booted again.
        await act(action === 'reboot' && state === 'unknown' ? POWER_ACTIONS.start : name, instance, signal)
        if (action === 'stop') shutDownIds.set(id, true)
        else shutDownIds.delete(id)
      },
    }),
    list,
    delete: asynchronousDelete({
      get,
      async send(instance, signal) {
        const { state, isPending } = instance
        if (state === 'failed' && !isPending) requireSavedVolumes(instance)
        // OpenNebula refuses to terminate a VM in any transient state, including that of a termination.
        if (state !== 'ending') await act('terminate-hard', instance, signal)
      },
      errorOf: ({ lastError }) => lastError,
    }),
    // The template's disks and the addresses are released with the VM.
    release: async () => undefined,
    console: async () => undefined,
  }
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
