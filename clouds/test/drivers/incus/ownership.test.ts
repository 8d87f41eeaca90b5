import { join } from 'node:path'
import { Secret } from '@muster/protocol/secret.ts'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { CreateRequest } from '../../../src/cloud/cloud.ts'
import { volumeName } from '../../../src/cloud/instance-name.ts'
import { decodeSettings } from '../../../src/drivers/driver.ts'
import { createImageServers } from '../../../src/drivers/incus/image-servers.ts'
import { createIncusClient } from '../../../src/drivers/incus/incus-client.ts'
import { createIncusCloud } from '../../../src/drivers/incus/incus-cloud.ts'
import { createIncusInfrastructure } from '../../../src/drivers/incus/incus-infrastructure.ts'
import { INCUS_FIELDS } from '../../../src/drivers/incus/incus-settings.ts'
import type { CloudRequest } from '../../../src/http/cloud-http.ts'
import { laptopWith } from '../laptop.ts'

/* What the driver creates, lists and deletes in a project that others use too. `incus` and `lxd` run it on real servers. */

const GATEWAY = 'gw0123456789'
const OTHER = 'gwffffffffff'
const SETTINGS = { endpoint: 'https://incus.example:8443', project: 'lab', flavors: 'small 1 1GiB' }
const SPEC = { gateway: GATEWAY, hasCoordinator: true, isOpen: false, sshFrom: [], mayCopyCredential: false }
const VOLUMES = '/storage-pools/pool/volumes/custom'
const { signal } = new AbortController()

const REQUEST: CreateRequest = {
  tags: { name: 'muster-aaaaaaaaaaaaaaaaaaaa', agent: GATEWAY },
  flavor: 'small',
  image: 'abc',
  userData: new Secret(''),
  isPublic: false,
  isSpot: false,
  reservation: undefined,
  reserve: async () => undefined,
}
const FOREIGN_INSTANCE = 'muster-bbbbbbbbbbbbbbbbbbbb'
const FOREIGN_VOLUME = { name: volumeName('foreign'), agent: OTHER, label: 'theirs' }

type Row = Readonly<Record<string, unknown>>

const instance = (name: string, config: object) => ({ name, status: 'Running', config })
const volume = (name: string, config: object) => ({
  name,
  content_type: 'filesystem',
  config: { size: '1GiB', ...config },
  used_by: [],
})
const bridge = (name: string, owner: string) => ({
  name,
  type: 'bridge',
  managed: true,
  config: { 'user.muster-gateway': owner },
})
const profile = (name: string, config = {}) => ({
  name,
  config,
  devices: { root: { type: 'disk', path: '/', pool: 'pool' } },
})

/** The resources of others, by collection. */
const FOREIGN: Readonly<Record<string, readonly Row[]>> = {
  '/instances': [
    instance(FOREIGN_INSTANCE, { 'user.muster-agent': OTHER }),
    instance('muster-cccccccccccccccccccc', {}),
  ],
  [VOLUMES]: [
    volume(FOREIGN_VOLUME.name, { 'user.muster-agent': OTHER, 'user.muster-label': 'theirs' }),
    volume(volumeName('untagged'), {}),
  ],
  '/profiles': [
    profile('default'),
    profile('privileged', { 'security.privileged': 'true' }),
    profile('flat', { 'security.nesting': 'false' }),
    profile(`muster-${GATEWAY}-by-hand`),
  ],
  '/networks': [
    bridge(`mu-${OTHER}`, `other-project/${OTHER}`),
    bridge('copy', `lab/${GATEWAY}`),
    bridge('mu-mine', 'lab/mine'),
  ],
  '/certificates': [
    { name: 'ada', fingerprint: 'ada', projects: ['lab'] },
    { name: `muster-${OTHER}`, fingerprint: 'other', projects: ['lab'] },
    { name: `muster-${GATEWAY}`, fingerprint: 'elsewhere', projects: ['other-project'] },
  ],
  '/storage-pools': [{ name: 'pool', driver: 'dir' }],
  '/images': [{ fingerprint: 'abc', type: 'container' }],
}

/** A server that stores what it is sent. After the test, the resources of others must be unchanged. */
function startServer(settings = {}, { isAdministrator = true, refusal = '' } = {}) {
  const collections = new Map(Object.entries(FOREIGN))
  const keyOf = (row: Row) => row['fingerprint'] ?? row['name']
  const ownRows = (collection: string) =>
    collections.get(collection)?.filter((row) => !FOREIGN[collection]?.includes(row)) ?? []
  const stateChanges: Row[] = []
  const foreignChanges: string[] = []
  onTestFinished(() => expect(foreignChanges).toEqual([]))
  const handle = (method: string, { pathname, searchParams }: URL, body: Row): unknown => {
    const path = pathname.replace('/1.0', '').replace(/\/state$/, '')
    if (path === '') return { auth: 'trusted', config: isAdministrator ? { 'core.https_address': ':8443' } : {} }
    const rows = collections.get(path)
    if (rows !== undefined && method === 'GET')
      return searchParams.has('recursion') ? rows : rows.map((row) => `/1.0${path}/${keyOf(row)}`)
    const defaults = path === '/certificates' ? { fingerprint: body['name'] } : { status: 'Running', used_by: [] }
    if (rows !== undefined) return collections.set(path, [...rows, { ...defaults, ...body }]) && {}
    return handleRow(method, path)
  }
  const handleRow = (method: string, path: string) => {
    const [, collection = '', key] = /^(.*)\/([^/]+)$/.exec(path) ?? []
    const row = collections.get(collection)?.find((one) => keyOf(one) === key)
    if (method !== 'GET' && row !== undefined && !ownRows(collection).includes(row))
      foreignChanges.push(`${method} ${path}`)
    if (method === 'DELETE')
      collections.set(collection, collections.get(collection)?.filter((one) => one !== row) ?? [])
    return row
  }
  const http = async ({ method, url, body }: CloudRequest) => {
    const respond = (status: number, fields: object) => ({ status, headers: {}, text: JSON.stringify(fields) })
    if (method === 'DELETE' && refusal !== '') return respond(400, { type: 'error', error_code: 400, error: refusal })
    if (method === 'PUT' && new URL(url).pathname.endsWith('/state')) stateChanges.push(JSON.parse(String(body)))
    const metadata = handle(method, new URL(url), JSON.parse(String(body ?? '{}')))
    if (metadata === undefined) return respond(404, { type: 'error', error_code: 404, error: 'not found' })
    return respond(200, { type: 'sync', status_code: 200, metadata })
  }
  const client = createIncusClient(SETTINGS.endpoint, SETTINGS.project, http)
  const all = { ...SETTINGS, ...settings }
  return {
    ownRows,
    stateChanges,
    add: (collection: string, row: Row) => collections.set(collection, [...(collections.get(collection) ?? []), row]),
    cloud: createIncusCloud(
      client,
      decodeSettings(INCUS_FIELDS, all),
      createImageServers([], 'container', http, systemClock),
    ),
    infrastructure: createIncusInfrastructure(client, all, systemClock),
  }
}

describe('an instance', () => {
  test('survives a stop, is listed with its tags, and is deleted by a release', async () => {
    const { cloud, ownRows } = startServer()
    await cloud.create(REQUEST, signal)
    expect(ownRows('/instances')).toMatchObject([{ ephemeral: false }])
    expect((await cloud.list(signal)).map(({ tags }) => tags?.agent)).toEqual([OTHER, GATEWAY])
    expect(await cloud.find(REQUEST.tags, undefined, signal)).toHaveLength(1)
    await cloud.release(REQUEST.tags, undefined, signal)
    expect([ownRows('/instances'), await cloud.find(REQUEST.tags, undefined, signal)]).toEqual([[], []])
  })

  test('is stopped by force before its deletion, so that a hung one goes too', async () => {
    const { cloud, stateChanges } = startServer()
    await cloud.delete(await cloud.create(REQUEST, signal), signal)
    expect(stateChanges.at(-1)).toMatchObject({ action: 'stop', force: true })
  })

  test("with the name of another agent's is neither taken over nor released", async () => {
    const { cloud } = startServer()
    const tags = { ...REQUEST.tags, name: FOREIGN_INSTANCE }
    await expect(cloud.create({ ...REQUEST, tags }, signal)).rejects.toMatchObject({ code: 'conflict' })
    await cloud.release(tags, undefined, signal)
  })

  test.each([
    ["the owner's", {}, {}, 'true'],
    ["a guest's", { guest_profiles: 'default' }, { isGuest: true }, undefined],
    ['privileged', { profiles: 'privileged' }, {}, undefined],
    ['forbidden to by its profile', { profiles: 'flat' }, {}, undefined],
  ])('that is %s gets security.nesting only if that is safe', async (_, settings, request, nesting) => {
    const { cloud, ownRows } = startServer(settings)
    await cloud.create({ ...REQUEST, ...request }, signal)
    expect(ownRows('/instances').map(({ config }) => (config as Row)['security.nesting'])).toEqual([nesting])
  })

  test.each([false, true])('is in the public network only if it is public: %s', async (isPublic) => {
    const { cloud, ownRows } = startServer({ network: 'inside', public_network: 'outside' })
    await cloud.create({ ...REQUEST, isPublic }, signal)
    expect(ownRows('/instances')).toMatchObject([{ devices: { eth0: { network: isPublic ? 'outside' : 'inside' } } }])
  })
})

test("a volume is created once and deleted, and another agent's is never taken over", async () => {
  const { cloud, ownRows } = startServer()
  const create = (name: string) =>
    cloud.volumes.create(
      { tags: { name, agent: GATEWAY, label: 'mine' }, sizeGiB: 1, flavor: 'small', image: 'abc' },
      signal,
    )
  await expect(create(FOREIGN_VOLUME.name)).rejects.toMatchObject({ code: 'conflict' })
  const id = await create(volumeName('own'))
  expect(await create(volumeName('own'))).toBe(id)
  expect((await cloud.volumes.list(signal)).map(({ tags }) => tags?.agent)).toEqual([OTHER, GATEWAY])
  await cloud.volumes.delete(id, signal)
  expect(ownRows(VOLUMES)).toEqual([])
})

describe("a gateway's infrastructure", () => {
  test('is its certificate, profile and bridge in this project, and is deleted completely', async () => {
    const { infrastructure, add, ownRows } = startServer()
    add('/profiles', profile(`muster-${GATEWAY}`))
    add('/networks', bridge(`mu-${GATEWAY}`, `lab/${GATEWAY}`))
    await infrastructure.issueCredential(SPEC, '', signal)
    const resources = await infrastructure.list(signal)
    expect(resources.map(({ gateway }) => gateway)).toEqual([OTHER, GATEWAY, GATEWAY, GATEWAY])
    for (const resource of [...resources.slice(1), ...resources.slice(1)]) await infrastructure.delete(resource, signal)
    expect(['/certificates', '/profiles', '/networks'].flatMap(ownRows)).toEqual([])
  })

  test.each([
    ['Profile is currently in use', 'conflict'],
    ['the database is read-only', 'invalid'],
  ])('does not count as deleted after "%s"', async (refusal, code) => {
    const { infrastructure, add } = startServer({}, { refusal })
    const name = `muster-${GATEWAY}`
    add('/profiles', profile(name))
    await expect(
      infrastructure.delete({ kind: 'profile', id: name, name, gateway: GATEWAY }, signal),
    ).rejects.toMatchObject({ code })
  })

  test('has a certificate that is restricted to the project, and replaces its predecessor', async () => {
    const { infrastructure, ownRows } = startServer()
    await infrastructure.issueCredential(SPEC, '', signal)
    await (await infrastructure.issueCredential(SPEC, '', signal)).revokeEarlier?.(signal)
    expect(ownRows('/certificates')).toMatchObject([
      { name: `muster-${GATEWAY}-2`, restricted: true, projects: ['lab'] },
    ])
  })

  test("gets a copy of the user's certificate only if she has agreed", async () => {
    const { cert, key } = createSelfSignedCertificate('ada')
    const credentials = join(laptopWith({ 'client.pem': `${cert}\n${key.reveal()}` }).home, 'client.pem')
    const { infrastructure } = startServer({ credentials, check_permissions: 'false' }, { isAdministrator: false })
    await expect(infrastructure.issueCredential(SPEC, '', signal)).rejects.toMatchObject({ code: 'denied' })
    const { files } = await infrastructure.issueCredential({ ...SPEC, mayCopyCredential: true }, '', signal)
    expect(files['client.pem']?.reveal()).toContain(cert)
  })
})
