import { X509Certificate } from 'node:crypto'
import { TESTED_DISTRIBUTION } from '@muster/contexts/distributions/distribution.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { readConfigText } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import type { Cloud, CloudCatalog, CreateRequest, Image } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { unlessGone } from '../../cloud/deletion.ts'
import { architectureOf } from '../../cloud/identify-image.ts'
import { powerOperations } from '../../cloud/power.ts'
import { RecentIds } from '../../cloud/recent-ids.ts'
import { type CloudHttpOptions, createCloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { readCredentialsFile } from '../settings/credentials-file.ts'
import { checkSettings } from './check-settings.ts'
import { createCustomVolumes } from './custom-volumes.ts'
import {
  decodeImage,
  decodeInstance,
  decodeQuota,
  ImageRow,
  type IncusInstance,
  InstanceRow,
  ProjectState,
} from './decode.ts'
import { createGpuPool } from './gpu-pool.ts'
import { createImageServers, DEFAULT_IMAGE_SERVERS, type ImageServers, type RemoteImage } from './image-servers.ts'
import { createIncusClient, type IncusClient, instancePath } from './incus-client.ts'
import { flavorsOf, type IncusSettings } from './incus-settings.ts'
import { DEFAULT_DISK_GIB, instanceRequest } from './instance-request.ts'
import { changeState, sendPowerAction } from './power.ts'
import { surveyServer } from './survey.ts'

/** Maximum user-data size. Incus has no limit, and this is more than any context needs. */
const MAX_USER_DATA_BYTES = 1024 * 1024
const CONSOLE_LINES = 40
const CONSOLE_CHARS = 8000
const SERVER_LABEL = 'the server'

/**
 * Opens the driver for one project on an Incus or LXD server.
 *
 * @throws {ConfigError} if the credentials or certificates are unreadable or incomplete
 */
export async function openIncusCloud(
  settings: IncusSettings,
  clock: Clock,
  { environment, isRetrying }: Pick<CloudHttpOptions, 'environment' | 'isRetrying'> = {},
): Promise<Cloud> {
  const { image_servers: urls, image_type: type = 'container' } = settings
  const imageServers = createImageServers(urls, type, createCloudHttp({ clock, environment }), clock)
  const patientServers = isRetrying
    ? createImageServers(urls, type, createCloudHttp({ clock, environment, isRetrying }), clock)
    : undefined
  const own = await readClientCertificate(settings)
  return {
    ...createIncusCloud(
      await connectIncus(settings, { clock, environment, isRetrying }),
      settings,
      imageServers,
      patientServers,
    ),
    credentialExpiry: async () => own && new X509Certificate(own.certificate).validToDate.getTime(),
  }
}

/** Creates the client for the configured server and project. @throws {ConfigError} as `openIncusCloud` */
export async function connectIncus(
  settings: IncusSettings,
  { clock, environment, isRetrying }: Pick<CloudHttpOptions, 'clock' | 'environment' | 'isRetrying'>,
): Promise<IncusClient> {
  const { endpoint, certificates, project } = settings
  // A socket has no certificate to pin.
  const fingerprint = endpoint.socketPath === undefined ? settings.fingerprint : undefined
  const clientCertificate = await readClientCertificate(settings)
  const http = createCloudHttp({
    clock,
    environment,
    isRetrying,
    ...(certificates === undefined ? {} : { ca: await readConfigText(certificates) }),
    ...withoutUndefined({ clientCertificate, fingerprint, socketPath: endpoint.socketPath }),
  })
  return createIncusClient(endpoint.url, project, http)
}

/** Reads the client's certificate and key. Both fields hold both PEM blocks, and TLS picks the one it needs. */
export async function readClientCertificate(settings: IncusSettings) {
  const { credentials: path, client_certificate: certificate } = settings
  if (path === undefined) return undefined
  const key = await readCredentialsFile(path, settings.check_permissions)
  const pem = certificate === undefined ? key : `${await readCredentialsFile(certificate, false)}\n${key}`
  const missing = ['CERTIFICATE', 'PRIVATE KEY'].filter(
    (part) => !new RegExp(`-----BEGIN [A-Z ]*${part}-----`).test(pem),
  )
  if (missing.length === 0) return { certificate: pem, key: pem }
  throw new ConfigError('missing', `${path} has no ${missing.join(' and no ')}`, {
    hint: `Put both the certificate and the key in it: cat client.crt client.key > ${path}`,
  })
}

/**
 * Creates the driver. Instance names are unique per project, so creates are idempotent. An instance is created and then
 * started, so a retry may only have to start it.
 *
 * @param patientServers - the image servers with retries, which are worth their time only if the default image is missing
 */
export function createIncusCloud(
  client: IncusClient,
  settings: Omit<
    IncusSettings,
    'endpoint' | 'credentials' | 'client_certificate' | 'check_permissions' | 'fingerprint' | 'certificates'
  >,
  imageServers: ImageServers,
  patientServers?: ImageServers,
): Cloud {
  /** Instances that are being created. The server reports them as stopped until they are started. */
  const creating = new Set<string>()
  /** The order in which creates have ended. A slow read can return a state from before that. */
  const createNumbers = new RecentIds<number>()
  let endedCreates = 0
  const gpuPool = createGpuPool(client, settings)
  /** The image servers' part of the latest catalog. */
  let remoteImages: readonly RemoteImage[] = []
  const remoteImage = (image: string) => remoteImages.find(({ id }) => id === image)
  const { volumes, sharedDevices } = createCustomVolumes(client, settings, remoteImage)
  /** Returns the decoder for a read that is about to be sent. */
  const beginRead = () => {
    const endedBefore = endedCreates
    return (row: unknown): IncusInstance => {
      const instance = decodeInstance(decodeResponse(InstanceRow, row, SERVER_LABEL))
      const overlapsCreate = creating.has(instance.id) || (createNumbers.get(instance.id) ?? 0) > endedBefore
      return instance.state === 'stopped' && overlapsCreate ? { ...instance, state: 'starting' } : instance
    }
  }
  const fetchInstance = async (id: string, signal: AbortSignal) => {
    const instanceOf = beginRead()
    const row = await client.call({ path: instancePath(id), query: { recursion: '1' } }, signal)
    return row === undefined ? undefined : instanceOf(row)
  }
  const get = async (id: string, signal: AbortSignal) => {
    const found = await fetchInstance(id, signal)
    if (found !== undefined) return found
    // A 404 can also come from a proxy, or refer to the instance's volume. The list of names must agree with it.
    const urls = decodeResponse(
      Type.Array(Type.String()),
      await client.call({ path: '/instances' }, signal),
      SERVER_LABEL,
    )
    if (!urls.some((url) => url.split('?')[0]?.endsWith(instancePath(id)))) return undefined
    throw new CloudError('unavailable', `The server lists the instance ${id}, but cannot show it`)
  }
  const remove = (id: string, signal: AbortSignal) =>
    unlessGone(stopAndDelete(client, id, signal), () => get(id, signal))
  const createInstance = async (request: CreateRequest, signal: AbortSignal) => {
    const remote = remoteImage(request.image)
    const shared = await sharedDevices(request.sharedVolumes ?? [], signal)
    const query = request.zone === undefined ? {} : { target: request.zone }
    const secrets = [request.userData.reveal()]
    const gpus = await gpuPool.reserve(request, signal)
    const body = await instanceRequest(client, request, settings, { remote, volumes: shared, gpus }, signal)
    try {
      await client.run({ method: 'POST', path: '/instances', query, body, isRepeatable: false, secrets }, signal)
    } catch (error) {
      // Image servers keep only their latest builds.
      if (remote !== undefined && error instanceof CloudError && /image/i.test(error.message)) imageServers.expire()
      throw error
    }
  }
  /** The end of the console output that has been read so far. */
  const consoles = new RecentIds<string>()

  return {
    traits: {
      maxUserDataBytes: MAX_USER_DATA_BYTES,
      isCreateRepeatable: true,
      hasConsoles: true,
      hasSpot: false,
      machineExtras: { rootVolumeGiB: DEFAULT_DISK_GIB, isEveryDiskVolume: true },
    },
    volumes,
    async account(signal) {
      const { environment: { server_name: name, server_clustered: isCluster = false } = {} } =
        await client.server(signal)
      // In an Incus cluster each member reports its own name, so the name cannot identify the region.
      return { id: settings.project, region: isCluster ? undefined : name }
    },
    async catalog(signal) {
      const readWith = async (servers: ImageServers) => {
        const remote = await listRemoteImages(client, servers, signal)
        remoteImages = remote.images
        return await readCatalog(client, settings, remote, signal)
      }
      const catalog = await readWith(imageServers)
      const hasImage = catalog.images.some(({ os, stockRank }) => os === TESTED_DISTRIBUTION && stockRank !== undefined)
      if (hasImage || patientServers === undefined || imageServers.errors().length === 0) return catalog
      return await readWith(patientServers)
    },
    async checkSettings(signal) {
      const survey = await surveyServer(client, { project: settings.project }, signal)
      const problems = await checkSettings(client, survey, settings, false, signal)
      await listRemoteImages(client, imageServers, signal)
      const hint = 'Allow this host to reach it, or set "image_servers = none" to use only the images on the server.'
      return [...problems, ...imageServers.errors().map(({ message }) => ({ setting: 'image_servers', message, hint }))]
    },
    async checkLaunch(launch, signal) {
      const request = { ...launch, tags: { name: '', agent: '' }, userData: new Secret(''), isPublic: false }
      await instanceRequest(
        client,
        request,
        settings,
        { remote: remoteImage(launch.image), volumes: {}, gpus: [] },
        signal,
      )
    },
    async create(request, signal) {
      const { name, agent } = request.tags
      creating.add(name)
      try {
        // Check the name first: a full project reports a quota error even if the instance already exists.
        const previous = await fetchInstance(name, signal)
        if (previous === undefined) {
          await createInstance(request, signal)
        } else if (previous.tags?.agent !== agent) {
          throw new CloudError('conflict', `The instance ${name} belongs to another agent`)
        }
        if (previous?.state !== 'running') await changeState(client, name, { action: 'start' }, signal)
        return name
      } finally {
        creating.delete(name)
        endedCreates += 1
        createNumbers.set(name, endedCreates)
        gpuPool.release(name)
      }
    },
    find: async ({ name }, _reservation, signal) => {
      const found = await get(name, signal)
      return found === undefined ? [] : [found]
    },
    get,
    ...powerOperations({ get, send: (action, instance, signal) => sendPowerAction(client, action, instance, signal) }),
    async list(signal) {
      const instanceOf = beginRead()
      const rows = await client.call({ path: '/instances', query: { recursion: '2' } }, signal)
      return decodeResponse(Type.Array(Type.Unknown()), rows, SERVER_LABEL)
        .map(instanceOf)
        .filter(({ tags }) => tags !== undefined)
    },
    delete: remove,
    // An instance that was created but failed to start still consumes quota.
    async release({ name, agent }, _reservation, signal) {
      if ((await get(name, signal))?.tags?.agent === agent) await remove(name, signal)
      consoles.delete(name)
    },
    async console(id, signal) {
      // LXD returns only the output since the last request, or a 404 if there is none. Incus returns all of it.
      const fresh = (await client.text(`${instancePath(id)}/console`, signal)) ?? ''
      if (fresh === '' && (await get(id, signal)) === undefined) return undefined
      const earlier = consoles.get(id) ?? ''
      const text = (fresh.includes(earlier) ? fresh : earlier + fresh).slice(-CONSOLE_CHARS)
      consoles.set(id, text)
      return text === '' ? undefined : text.trimEnd().split('\n').slice(-CONSOLE_LINES).join('\n')
    },
  }
}

/** A running or frozen instance cannot be deleted. A broken one may refuse to stop, and can be deleted all the same. */
async function stopAndDelete(client: IncusClient, id: string, signal: AbortSignal): Promise<void> {
  let stopError: unknown
  await changeState(client, id, { action: 'stop', force: true }, signal).catch((error: unknown) => {
    stopError = error
  })
  await client.run({ method: 'DELETE', path: instancePath(id) }, signal).catch((error: unknown) => {
    throw stopError ?? error
  })
}

/** Lists the stock images on the image servers that this server can run. */
async function listRemoteImages(client: IncusClient, imageServers: ImageServers, signal: AbortSignal) {
  const { environment: { server: product = 'incus', architectures } = {} } = await client.server(signal)
  const architecture = architectures?.[0] ?? 'x86_64'
  const all = await imageServers.list(product, signal)
  return { architecture, images: all.filter((image) => image.architecture === architectureOf(architecture)) }
}

async function readCatalog(
  client: IncusClient,
  settings: Pick<IncusSettings, 'project' | 'flavors' | 'currency' | 'image_servers' | 'image_type'>,
  remote: Awaited<ReturnType<typeof listRemoteImages>>,
  signal: AbortSignal,
): Promise<CloudCatalog> {
  const [rows, state] = await Promise.all([
    client.call({ path: '/images', query: { recursion: '1' } }, signal),
    client.call({ path: `/projects/${encodeURIComponent(settings.project)}/state` }, signal),
  ])
  const servers = [...(settings.image_servers ?? []), ...Object.values(DEFAULT_IMAGE_SERVERS).flat()]
  const required = { architecture: remote.architecture, type: settings.image_type, servers }
  const images = new Map<string, Image>(remote.images.map((image) => [image.id, image]))
  for (const row of decodeResponse(Type.Array(ImageRow), rows, SERVER_LABEL)) {
    const local = decodeImage(row, required)
    // The fingerprint proves that a local copy is the published image. Only its aliases add anything.
    const published = images.get(local.id)
    const aliases = row.aliases?.length ? { name: local.name, tags: local.tags, stockRank: 0 } : {}
    images.set(local.id, published === undefined ? local : { ...published, ...aliases })
  }
  return {
    flavors: flavorsOf(settings),
    images: [...images.values()],
    quota: decodeQuota(decodeResponse(ProjectState, state, SERVER_LABEL), settings.image_type),
  }
}
