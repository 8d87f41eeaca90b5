import { readFile } from 'node:fs/promises'
import { Secret } from '@muster/protocol/secret.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Cloud, Image, Instance, Room } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { type CloudHttp, createCloudHttp } from '../../http/cloud-http.ts'
import { readCredentialsFile } from '../credentials-file.ts'
import { createOpennebulaClient, type OpennebulaClient, type PoolEntry } from './opennebula-client.ts'
import { NO_SUCH_THING, WRONG_STATE } from './opennebula-error.ts'
import type { OpennebulaSettings } from './opennebula-settings.ts'
import { extraTemplate, instanceOf } from './virtual-machines.ts'
import { numberAt, parseXml, textAt, type XmlElement } from './xml.ts'

/** Of the database field that holds all of a machine, with room for the rest. */
const MAX_USER_DATA_BYTES = 48 * 1024
/** Whose entries a pool shows. */
const OWN = -3
const ALL_READABLE = -2
const NOT_DONE = -1
const SELF = -1

/** @throws {ConfigError} credentials that cannot be read, or networks that do not go together */
export async function openOpennebulaCloud(
  settings: OpennebulaSettings,
  { clock }: { readonly clock: Clock },
): Promise<Cloud> {
  if (settings.public_network !== undefined && settings.network === undefined) {
    throw new ConfigError('missing', 'network is missing', {
      hint: 'With public_network, set network too: both replace the networks of the template.',
    })
  }
  const text = (await readCredentialsFile(settings.credentials)).trim()
  if (!/^[^:\s]+:\S+$/.test(text)) {
    throw new ConfigError('invalid', `${settings.credentials} must hold one line: user:password`)
  }
  const ca = settings.certificates === undefined ? {} : { ca: await readFile(settings.certificates, 'utf8') }
  return createOpennebulaCloud(settings, new Secret(text), createCloudHttp({ clock, ...ca }))
}

/**
 * The machines of one user of OpenNebula. An image is a template of the cloud. Names are not unique there and no request
 * has a token, so one without an answer is never repeated.
 *
 * @param session - `user:password`
 */
export function createOpennebulaCloud(
  settings: Omit<OpennebulaSettings, 'credentials' | 'certificates'>,
  session: Secret,
  http: CloudHttp,
): Cloud {
  const client = createOpennebulaClient(settings.endpoint, session, http)
  const look = async (id: string, signal: AbortSignal): Promise<Instance | undefined> => {
    const call = { method: 'one.vm.info', parameters: [Number(id)], allows: [NO_SUCH_THING] }
    const answer = await client.call(call, signal)
    return answer === undefined ? undefined : instanceOf(parseXml(String(answer)))
  }
  const list = async (signal: AbortSignal) => {
    const found = (await listMachines(client, signal)).map(instanceOf)
    return found.filter((instance) => instance?.mark !== undefined).filter((instance) => instance !== undefined)
  }
  return {
    traits: { maxUserDataBytes: MAX_USER_DATA_BYTES, isCreateRepeatable: false, hasConsoles: false, hasSpot: false },
    async account(signal) {
      const user = await readUser(client, signal)
      return { id: `${textAt(user, 'NAME')} (${textAt(user, 'ID')})`, region: new URL(settings.endpoint).host }
    },
    async offer(signal) {
      const templates = await client.pool('one.templatepool.info', ALL_READABLE, [], signal)
      return {
        flavors: settings.sizes,
        images: (templates ?? []).map(imageOf),
        room: roomOf(await readUser(client, signal)),
      }
    },
    async create(order, signal) {
      const template = /^\d{1,9}$/.test(order.image) ? Number(order.image) : undefined
      if (template === undefined) throw new CloudError('invalid', `${order.image} is not the id of a template`)
      const extra = extraTemplate(order, settings)
      const secrets = [extra, order.userData.reveal(), Buffer.from(order.userData.reveal()).toString('base64')]
      // Not on hold, and no persistent copy of the template.
      const parameters = [template, order.mark.name, false, extra, false]
      const call = { method: 'one.template.instantiate', parameters, isRepeatable: false, secrets }
      return String(await client.call(call, signal))
    },
    find: async ({ name }, _, signal) => (await list(signal)).filter(({ mark }) => mark?.name === name),
    look,
    list,
    async remove(id, signal) {
      const call = { method: 'one.vm.action', parameters: ['terminate-hard', Number(id)] }
      const answer = await client.call({ ...call, allows: [NO_SUCH_THING, WRONG_STATE] }, signal)
      if (answer !== undefined) return
      // Gone, on its way, or in a state that passes.
      const instance = await look(id, signal)
      if (instance === undefined || instance.state === 'ending') return
      throw new CloudError('unavailable', `Machine ${id} cannot be deleted in its present state`)
    },
    // Disks and addresses go with their machine.
    release: async () => undefined,
    console: async () => undefined,
  }
}

/** Very old servers leave the marks out of their list: each machine is asked for then. */
async function listMachines(client: OpennebulaClient, signal: AbortSignal): Promise<readonly XmlElement[]> {
  const extended = await client.pool('one.vmpool.infoextended', OWN, [NOT_DONE], signal)
  if (extended !== undefined) return extended.map(({ element }) => element)
  const found: XmlElement[] = []
  for (const { id } of (await client.pool('one.vmpool.info', OWN, [NOT_DONE], signal)) ?? []) {
    const call = { method: 'one.vm.info', parameters: [Number(id)], allows: [NO_SUCH_THING] }
    const answer = await client.call(call, signal)
    if (answer !== undefined) found.push(parseXml(String(answer)))
  }
  return found
}

async function readUser(client: OpennebulaClient, signal: AbortSignal): Promise<XmlElement> {
  return parseXml(String(await client.call({ method: 'one.user.info', parameters: [SELF] }, signal)))
}

function imageOf({ id, element }: PoolEntry): Image {
  return { id, name: textAt(element, 'NAME') ?? id, tags: [], minDiskGiB: undefined, minMemoryMiB: undefined }
}

/** The limit of the account itself is -1; then the cloud's default counts. Below that there is none. */
export function roomOf(user: XmlElement): Room {
  const left = (name: string) => {
    const own = numberAt(user, 'VM_QUOTA', 'VM', name) ?? -1
    const limit = own === -1 ? (numberAt(user, 'DEFAULT_USER_QUOTA', 'VM_QUOTA', 'VM', name) ?? -2) : own
    if (limit < 0) return undefined
    return Math.max(0, limit - (numberAt(user, 'VM_QUOTA', 'VM', `${name}_USED`) ?? 0))
  }
  return { instances: left('VMS'), cpus: left('CPU'), memoryMiB: left('MEMORY') }
}
