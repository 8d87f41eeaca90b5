import { hash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { GATEWAY_FORMAT, gatewayInstanceTags, stateVolumeTags } from '@muster/clouds/cloud/gateway-names.ts'
import type { GatewayMethod, GatewaySetup, GatewayStatus } from '@muster/clouds/cloud/gateway-setup.ts'
import { type AgentCredential, GATEWAY_PORTS } from '@muster/clouds/cloud/infrastructure.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { verifiedAgentPin } from '@muster/clusters/deploy/agent-pins.ts'
import { encodeHostKey } from '@muster/contexts/cluster/host-key.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { joinEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import { generateParty, openParty, signerOf } from '@muster/protocol/orders/party.ts'
import { withSuccession } from '@muster/protocol/orders/succession.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  backupPaths,
  type GatewayRecord,
  gatewaysFolder,
  readGatewayRecord,
  readGatewaysByCloud,
  recordRemoval,
  saveGatewayRecord,
} from '../src/access/gateway-records.ts'
import { discardLoginKeyIfRevoked, gatewaySshArguments, readLoginKey } from '../src/access/gateway-ssh.ts'
import { currentHostKeys } from '../src/access/host-keys.ts'
import type { GatewayDeps } from '../src/deps.ts'
import { ensureGateway } from '../src/ensure-gateway.ts'
import type { GatewayJob } from '../src/gateway-job.ts'
import { checkLostState, refreshBackups } from '../src/remote/gateway-backups.ts'
import { startRun } from '../src/remote/gateway-run.ts'
import { LOCAL_COORDINATOR, redirectGateways } from '../src/remote/remote-agent.ts'
import type { Survey } from '../src/remote/survey.ts'
import { lockOutOfGateway, replaceGatewayKeys, startGatewayAgents } from '../src/replace-keys.ts'

/* Which keys, credentials and state this computer sends to a gateway, and which of its keys it trusts. */

const ID = 'gw0123456789'
const SERVER = 'https://coordinator.example'
const ADDRESSES = { public: '192.0.2.1', private: '192.0.2.1' }
const keyOf = (seed: number) => signerOf(new Uint8Array(32).fill(seed))
const [HOST_KEY, NEW_HOST_KEY, ONE_TIME_KEY, LOGIN_KEY] = [1, 2, 3, 4].map((seed) =>
  encodeHostKey(keyOf(seed).publicKey),
) as [string, string, string, string]
const PARTY = await generateParty(createSeededRandom(1))
const party = await openParty(PARTY)
const KEYRING = { accountId: 'acc', version: 2, clients: [party.keys], removal: { id: 'removal' } } as Keyring
const AGENT = { peer: 'new-peer', sealing: 'new-sealing' }
const BACKUP = { format: GATEWAY_FORMAT, files: { database: 'old' } }
const PROGRAM = hash('sha256', '')
const SETUP: GatewaySetup = {
  ...{ gateway: ID, programs: { 'muster-cloud-agent': PROGRAM }, addresses: ADDRESSES, ports: GATEWAY_PORTS },
  ...{ forwardsPorts: false, isOpen: false, driver: 'openstack', driverSettings: {} },
}
const STATUS = { version: '1.0.0', hasCoordinator: false, isRunning: false, hostKey: HOST_KEY, setup: SETUP }
const ENROLLMENT = { coordinatorUrl: SERVER, cloudId: 'own', peer: 'peer' }
const CLOUD = { id: 'own', name: 'site', isEnrolled: true, isOnline: false, peer: 'peer', gateway: { id: ID } }

/** Stands in for `ssh`. It logs each request, and responds with the file that has the method's name, or else fails. */
const SSH = `#!/bin/sh
respond() { read -r line <"$0.$1" && printf '%s\\n' "$line"; }
case "$*" in
  *'gateway status') respond status ;;
  *'gateway serve') while read -r method request; do
    printf '["%s",%s]\\n' "$method" "$request" >>"$0.log"
    respond "$method" || exit 1
  done ;;
  *) echo ${PROGRAM} ;;
esac
`

/** A running gateway that this computer can log in to, and its coordinator, which lists these clouds. */
async function createGateway(status: Partial<GatewayStatus> = {}, clouds: readonly object[] = [CLOUD]) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-gateway-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const ssh = join(folder, 'ssh')
  writeFileSync(ssh, SSH, { mode: 0o755 })
  writeFileSync(`${ssh}-keygen`, `#!/bin/sh\necho ${LOGIN_KEY}\n`, { mode: 0o755 })
  writeFileSync(`${ssh}.log`, '')
  const respond = (method: GatewayMethod | 'status', response: object) =>
    writeFileSync(`${ssh}.${method}`, `${JSON.stringify(response)}\n`)
  const current = { ...STATUS, ...status }
  for (const method of ['lockOut', 'authorize', 'restartAgent'] as const) respond(method, {})
  for (const method of ['status', 'mount', 'restore'] as const) respond(method, current)
  respond('replaceKeys', { status: current, successions: withSuccession('', keyOf(1), keyOf(2).publicKey) })
  respond('install', { needsCredential: false })
  respond('connect', AGENT)
  respond('backup', BACKUP)
  const sent = (method: GatewayMethod): unknown[] =>
    readFileSync(`${ssh}.log`, 'utf8')
      .split('\n')
      .flatMap((line) => (line.startsWith(`["${method}"`) ? [JSON.parse(line)[1]] : []))

  const [pins, changes, revocations]: [object[], object[], number[]] = [[], [], []]
  const api = {
    baseUrl: SERVER,
    clouds: {
      list: async () => ({ items: clouds }),
      get: async () => ({ ...CLOUD, isOnline: true, report: { run: 1, addresses: [`/${ADDRESSES.private}/`] } }),
      catalog: async () => ({}),
      create: async () => ({ cloud: CLOUD, token: 'token-of-new' }),
      renewToken: async (id: string) => ({ cloud: CLOUD, token: `token-of-${id}` }),
      change: async (id: string, change: object) => changes.push({ id, ...change }),
    },
  }
  const client = {
    ...{ api, party, keyring: () => KEYRING, requireAdmitted: () => KEYRING, isLinked: () => true },
    pin: async (added: object) => pins.push(added),
  } as unknown as OwnerClient
  const warnings: string[] = []
  const emit: GatewayDeps['emit'] = ({ type, message }) => void (type === 'warning' && warnings.push(message))
  const deps = {
    environment: { configFolder: folder, stateFolder: folder, childEnv: { PATH: folder } },
    ...{ clock: systemClock, signal: AbortSignal.any([]), version: '1.0.0', emit },
    findShipped: async () => '/dev/null',
    device: {
      open: async () => api,
      openClient: async () => client,
      listClients: async () => [{ party: PARTY, keyring: KEYRING }],
      reauthenticate: (_server: string, _purpose: string, work: (session: object) => unknown) => work(api),
    },
  } as unknown as GatewayDeps
  const record: GatewayRecord = {
    ...{ id: ID, cloudName: 'site', phase: 'ready', hasCoordinator: false, server: SERVER },
    ...{ hostKeys: [HOST_KEY], addresses: ADDRESSES, volume: { generation: 1, id: 'state' } },
  }
  mkdirSync(gatewaysFolder(deps))
  writeFileSync(join(gatewaysFolder(deps), 'ssh-key'), 'private')
  await saveGatewayRecord(deps, record)

  const issueCredential = async (): Promise<AgentCredential> => ({
    files: { key: new Secret('new') },
    settings: {},
    revokeEarlier: async () => void revocations.push(sent('install').length),
  })
  const instance = { id: 'vm', tags: gatewayInstanceTags(ID, 1), state: 'running' }
  const attachments = [{ instance: 'vm', state: 'attached', access: { type: 'folder', path: '/state' } }]
  const volume = { id: 'state', tags: stateVolumeTags(ID, 'ada', 1), state: 'ready', sizeGiB: 1, attachments }
  const listing = (one: object) => ({ list: async () => [one], get: async () => one })
  const job = {
    ...{
      spec: { gateway: ID, isOpen: false },
      driver: 'openstack',
      cloudName: 'site',
      coordinator: { type: 'signed-in', server: SERVER },
    },
    ...{ flavor: { id: 'small' }, image: { id: 'debian' }, fallbackFlavors: [], architecture: 'x64' },
    openCloud: async () => ({ ...listing(instance), volumes: listing(volume) }),
    infrastructure: {
      create: async () => ({ forwardsPorts: false, agentSettings: {} }),
      expose: async () => ADDRESSES,
      list: async () => [],
      issueCredential,
    },
  } as unknown as GatewayJob
  return {
    ...{ deps, record, job, client, respond, sent, pins, changes, warnings },
    /** For each time that earlier credentials were revoked, how many installations had been requested. */
    revocations,
    fail: (method: GatewayMethod) => rmSync(`${ssh}.${method}`),
    ensure: () => ensureGateway(deps, job),
    replaceKeys: (canIssue = true, change = {}) =>
      replaceGatewayKeys(deps, { ...record, ...change }, client, canIssue ? issueCredential : async () => undefined),
  }
}

describe('after the removal of a device', () => {
  test('only this computer and the devices that stay are root', async () => {
    const { deps, record, sent } = await createGateway()
    await lockOutOfGateway(deps, record, ['SHA256:desktop'])
    expect(sent('lockOut')).toEqual([{ kept: [keyFingerprint(LOGIN_KEY), 'SHA256:desktop'] }])
  })

  test('this computer forgets its ssh key only if that was revoked', async () => {
    const { deps } = await createGateway()
    await discardLoginKeyIfRevoked(deps, ['SHA256:desktop'])
    expect(await readLoginKey(deps)).toBe(LOGIN_KEY)
    await discardLoginKeyIfRevoked(deps, [keyFingerprint(LOGIN_KEY)])
    expect(await readLoginKey(deps)).toBeUndefined()
  })

  test("only the new host key and the agent's new keys are trusted, and the agent gets the new keyring", async () => {
    const { deps, record, sent, pins, changes, replaceKeys } = await createGateway()
    expect(await replaceKeys()).toEqual({ agents: [{ cloudId: 'own', ...AGENT }], isCredentialExposed: false })
    expect(sent('replaceKeys')).toEqual([{ removal: 'removal' }])
    expect(await currentHostKeys(deps, record)).toEqual([NEW_HOST_KEY])
    expect(sent('connect')).toEqual([{ coordinatorUrl: SERVER, token: joinEnrollmentToken('token-of-own', KEYRING) }])
    expect(pins).toEqual([verifiedAgentPin('site', AGENT)])
    expect(changes).toEqual([{ id: 'own', gateway: CLOUD.gateway }])
  })

  test.each([
    ["another account's copy of it", [{ ...CLOUD, id: 'theirs', owner: 'bob' }, CLOUD]],
    [
      'another cloud that has its former name',
      [
        { id: 'other', name: 'site' },
        { ...CLOUD, name: 'renamed' },
      ],
    ],
    [
      'another cloud, when it has no gateway yet',
      [
        { id: 'other', name: 'north' },
        { ...CLOUD, gateway: undefined },
      ],
    ],
  ])("the token of the gateway's own cloud is replaced, not that of %s", async (_, clouds) => {
    const { sent, replaceKeys } = await createGateway({}, clouds)
    await replaceKeys(true, { hasCoordinator: true })
    expect(sent('connect')).toEqual([{ coordinatorUrl: LOCAL_COORDINATOR, token: expect.stringContaining('of-own') }])
  })

  test.each([
    [{}, false],
    [{ peer: 'of the thief' }, true],
    [{ isEnrolled: false }, true],
  ])('a repeated attempt replaces the token unless the coordinator lists the new agent: %j', async (change, isNew) => {
    const { sent, replaceKeys } = await createGateway({ enrollment: ENROLLMENT }, [{ ...CLOUD, ...change }])
    await replaceKeys()
    expect(sent('connect')).toEqual([{ coordinatorUrl: SERVER, ...(isNew && { token: expect.any(String) }) }])
  })

  test('the cloud credential is revoked once its successor is installed, or else is reported as exposed', async () => {
    const { sent, revocations, replaceKeys, fail } = await createGateway({ isCredentialExpiring: true })
    expect(await replaceKeys(false)).toMatchObject({ isCredentialExposed: true })
    expect(await replaceKeys()).toMatchObject({ isCredentialExposed: false })
    expect(sent('install')).toMatchObject([{ credential: { files: { key: 'new' } } }])
    fail('install')
    await expect(replaceKeys()).rejects.toMatchObject({ code: 'gateway-failed' })
    expect(revocations).toEqual([1])
  })

  test('a cloud credential that cannot be installed is reported as exposed', async () => {
    const { respond, replaceKeys } = await createGateway()
    respond('replaceKeys', { status: { ...STATUS, setup: undefined, isCredentialExpiring: true }, successions: '' })
    expect(await replaceKeys()).toMatchObject({ isCredentialExposed: true })
  })
})

describe('the second agent, for own machines', () => {
  const WHICH = { agent: 'muster-own-agent' }
  const OWN = { id: 'second', name: 'own', isEnrolled: true, isOnline: false, peer: 'second-peer' }
  const ownEnrollment = { coordinatorUrl: SERVER, cloudId: OWN.id, peer: OWN.peer }

  test('is enrolled and pinned on a healthy gateway, and does not replace one that is online elsewhere', async () => {
    const status = { isRunning: true, enrollment: ENROLLMENT }
    const { job, sent, pins, changes, ensure } = await createGateway(status, [{ ...CLOUD, isOnline: true }, OWN])
    Object.assign(job, { hasOwnCloud: true })
    await ensure()
    expect(sent('install')).toMatchObject([{ setup: { hasOwnCloud: true } }])
    const token = joinEnrollmentToken('token-of-second', KEYRING)
    expect(sent('connect')).toEqual([{ coordinatorUrl: SERVER }, { coordinatorUrl: SERVER, ...WHICH, token }])
    expect([sent('restartAgent'), pins.length]).toEqual([[WHICH], 2])
    expect(changes).toMatchObject([{ gateway: { hasOwnCloud: true } }])

    const taken = await createGateway(status, [CLOUD, { ...OWN, isOnline: true }])
    Object.assign(taken.job, { hasOwnCloud: true })
    await expect(taken.ensure()).rejects.toThrow('a cloud named own, and its agent is online')
    expect(taken.sent('connect')).toEqual([])
  })

  test('comes back with the state volume, even if this computer does not know of it', async () => {
    const { deps, sent, pins, respond, ensure } = await createGateway({}, [CLOUD, OWN])
    respond('mount', { ...STATUS, enrollment: ENROLLMENT, ownEnrollment })
    await ensure()
    expect(sent('install')).toMatchObject([{ setup: { hasOwnCloud: true } }])
    expect(sent('connect')).toEqual([{ coordinatorUrl: SERVER }, { coordinatorUrl: SERVER, ...WHICH }])
    expect(pins).toContainEqual(verifiedAgentPin('own', AGENT))
    expect(await readGatewayRecord(deps, ID)).toMatchObject({ hasOwnCloud: true })
  })

  test('gets a new token, a new pin and a restart after the removal of a device', async () => {
    const status = { setup: { ...SETUP, hasOwnCloud: true }, ownEnrollment: { ...ownEnrollment, peer: 'new' } } as const
    const { deps, record, sent, pins, replaceKeys } = await createGateway(status, [CLOUD, OWN])
    expect((await replaceKeys()).agents.map(({ cloudId }) => cloudId)).toEqual([CLOUD.id, OWN.id])
    expect(sent('connect')[1]).toMatchObject({ ...WHICH, token: expect.stringContaining('token-of-second') })
    expect(pins).toContainEqual(verifiedAgentPin('own', AGENT))
    await startGatewayAgents(deps, record)
    expect(sent('restartAgent')).toContainEqual(WHICH)
  })

  test('keeps its token after the removal of a device if it runs elsewhere', async () => {
    const { deps, record, sent, replaceKeys } = await createGateway({}, [CLOUD, OWN])
    expect((await replaceKeys()).agents).toMatchObject([{ cloudId: CLOUD.id }])
    await startGatewayAgents(deps, record)
    expect(sent('restartAgent')).not.toContainEqual(WHICH)
  })

  test('is enrolled again if it has lost its token, although all else is current', async () => {
    const status = {
      isRunning: true,
      enrollment: ENROLLMENT,
      ownEnrollment,
      setup: { ...SETUP, hasOwnCloud: true },
    } as const
    const clouds = [
      { ...CLOUD, isOnline: true },
      { ...OWN, isEnrolled: false, isOnline: true },
    ]
    const { sent, ensure } = await createGateway(status, clouds)
    await ensure()
    expect(sent('connect')[1]).toMatchObject({ ...WHICH, token: expect.stringContaining('token-of-second') })
    expect(sent('restartAgent')).toEqual([WHICH])
  })
})

describe('a setup', () => {
  test("authorizes the linked devices, gives the agent the keyring, and pins the agent's keys", async () => {
    const { sent, pins, ensure } = await createGateway({}, [{ ...CLOUD, owner: 'bob' }])
    await ensure()
    const { signing } = party.keys
    expect(sent('authorize')).toEqual([{ clients: [signing], added: [{ client: signing, key: LOGIN_KEY }] }])
    expect(sent('connect')).toMatchObject([{ token: joinEnrollmentToken('token-of-new', KEYRING) }])
    expect(pins).toEqual([verifiedAgentPin('site', AGENT)])
  })

  test('does not replace another agent that is online, and enrolls none from a computer that is not linked', async () => {
    const taken = await createGateway({ enrollment: ENROLLMENT }, [{ ...CLOUD, peer: 'other', isOnline: true }])
    await expect(taken.ensure()).rejects.toThrow('its agent is online')
    const unlinked = await createGateway()
    unlinked.client.isLinked = () => false
    await expect(unlinked.ensure()).rejects.toThrow('is not linked')
    expect([...taken.sent('connect'), ...unlinked.sent('connect')]).toEqual([])
  })

  test.each([
    [{ version: '2.0.0' }, 'has run Muster 2.0.0'],
    [{ enrollment: { ...ENROLLMENT, coordinatorUrl: 'https://other.example' } }, 'belongs to https://other.example'],
  ])('installs nothing on a state volume with %j', async (status, message) => {
    const { sent, ensure, respond } = await createGateway()
    respond('mount', { ...STATUS, ...status })
    await expect(ensure()).rejects.toThrow(message)
    expect(sent('install')).toEqual([])
  })

  test('ends the trust in the host key from the user-data, and revokes the credential of the previous instance', async () => {
    const { deps, record, revocations, ensure } = await createGateway()
    const hostKey = { privateKey: 'in the user-data', publicKey: ONE_TIME_KEY }
    const launch = { id: 'vm', generation: 1, flavor: 'small', image: 'debian', architecture: 'x64', hostKey } as const
    await saveGatewayRecord(deps, { ...record, phase: 'launching', launch, hostKeys: [ONE_TIME_KEY] })
    await ensure()
    const saved = await readGatewayRecord(deps, ID)
    expect([saved?.hostKeys, saved?.launch?.hostKey, revocations]).toEqual([[HOST_KEY], undefined, [1]])
  })

  test.each([false, true])(
    'of a healthy gateway replaces its credential only if that is exposed: %s',
    async (isCredentialExpiring) => {
      const status = { isRunning: true, enrollment: ENROLLMENT, isCredentialExpiring }
      const { revocations, ensure } = await createGateway(status, [{ ...CLOUD, isOnline: true }])
      await ensure()
      expect(revocations).toEqual(isCredentialExpiring ? [1] : [])
    },
  )

  test("that is unfinished replaces no backup, and a new address redirects no other coordinator's gateway", async () => {
    const { deps, job, record, sent } = await createGateway()
    await saveGatewayRecord(deps, { ...record, phase: 'launching' })
    await refreshBackups(deps)
    await redirectGateways(startRun(deps, job, record), 'https://other.example')
    expect([...sent('backup'), ...sent('connect')]).toEqual([])
  })

  test('restores the backup only to a blank state volume', async () => {
    const { deps, job, sent, ensure, respond } = await createGateway()
    await refreshBackups(deps)
    Object.assign(job, { hostKeyFiles: { key: 'from before down' } })
    await ensure()
    expect(sent('restore')).toEqual([])
    respond('mount', { ...STATUS, version: undefined })
    await ensure()
    expect(sent('restore')).toEqual([BACKUP])
  })

  test("warns that a coordinator's backup lets removed users back in", async () => {
    const { deps, record, warnings, ensure, respond, fail } = await createGateway()
    await refreshBackups(deps)
    await saveGatewayRecord(deps, { ...record, hasCoordinator: true })
    respond('mount', { ...STATUS, version: undefined })
    fail('install')
    await expect(ensure()).rejects.toMatchObject({ code: 'gateway-failed' })
    expect(warnings).toEqual([expect.stringContaining('have access again')])
  })

  test.each([undefined, { key: 'kept' }])('gives a blank state volume the kept host key: %j', async (files) => {
    const { job, sent, ensure, respond } = await createGateway()
    Object.assign(job, { hostKeyFiles: files })
    respond('mount', { ...STATUS, version: undefined })
    await ensure()
    expect(sent('restore')).toEqual(files ? [{ format: GATEWAY_FORMAT, files }] : [])
  })

  test.each([
    ['install', { phase: 'launching', hostKeys: [HOST_KEY, ONE_TIME_KEY] }],
    ['authorize', { phase: 'enrolling', hostKeys: [HOST_KEY], launch: { id: 'vm' } }],
  ] as const)('that fails at %s leaves a record with which the next one gets in', async (method, expected) => {
    const { deps, record, ensure, fail } = await createGateway()
    const hostKey = { privateKey: 'in the user-data', publicKey: ONE_TIME_KEY }
    const launch = { generation: 1, flavor: 'small', image: 'debian', architecture: 'x64', hostKey } as const
    await saveGatewayRecord(deps, { ...record, phase: 'launching', launch, hostKeys: [ONE_TIME_KEY] })
    fail(method)
    await expect(ensure()).rejects.toMatchObject({ code: 'gateway-failed' })
    expect(await readGatewayRecord(deps, ID)).toMatchObject(expected)
  })

  test('that fails while it enrolls the agent again does not count as complete', async () => {
    const { deps, ensure, fail } = await createGateway({ enrollment: ENROLLMENT }, [{ ...CLOUD, isEnrolled: false }])
    fail('connect')
    await expect(ensure()).rejects.toMatchObject({ code: 'gateway-failed' })
    expect(await readGatewayRecord(deps, ID)).toMatchObject({ phase: 'enrolling' })
  })

  test('goes on without a new credential only if the cloud denies it, and warns of the old one', async () => {
    const { job, warnings, ensure } = await createGateway({ isCredentialExpiring: true })
    job.infrastructure.issueCredential = () => Promise.reject(new CloudError('quota', 'Too many credentials'))
    await expect(ensure()).rejects.toMatchObject({ code: 'quota' })
    job.infrastructure.issueCredential = () => Promise.reject(new CloudError('denied', 'Not allowed'))
    await ensure()
    expect(warnings).toEqual([expect.stringContaining('credential was not replaced')])
  })

  test('replaces a credential that the cloud rejects', async () => {
    const cloud = { ...CLOUD, isOnline: true, report: { problems: [{ code: 'auth' }] } }
    const { revocations, respond, ensure } = await createGateway({ isRunning: true, enrollment: ENROLLMENT }, [cloud])
    respond('install', { needsCredential: true })
    await ensure()
    expect(revocations).toEqual([2])
  })
})

test.each([
  ['has machines', [], true, true],
  ['is still listed', [CLOUD], false, true],
  [
    'is no longer listed',
    [
      { ...CLOUD, owner: 'bob' },
      { ...CLOUD, name: 'north' },
    ],
    false,
    false,
  ],
])(
  'a lost state volume keeps its backup unless the gateway was removed: it %s',
  async (_, clouds, hasMachines, isKept) => {
    const { deps, job } = await createGateway({}, clouds)
    await refreshBackups(deps)
    await checkLostState(deps, job, { hasMachines } as Survey)
    expect(existsSync(backupPaths(deps, ID).sealed)).toBe(isKept)
  },
)

test("a removed gateway loses its backup, and leaves the records of the cloud's next gateway and of other clouds", async () => {
  const { deps, record } = await createGateway()
  await refreshBackups(deps)
  const others = [
    { ...record, id: 'gw00000000aa' },
    { ...record, id: 'gw00000000bb', cloudName: 'north', phase: 'removed' },
  ] as const
  for (const other of others) await saveGatewayRecord(deps, other)
  await recordRemoval(deps, ID)
  expect(existsSync(backupPaths(deps, ID).sealed)).toBe(false)
  expect(others.filter(({ id }) => !existsSync(join(gatewaysFolder(deps), `${id}.json`)))).toEqual([])
})

test("ssh trusts only the gateway's own host key, and gives it nothing of the user's", async () => {
  const { deps, record } = await createGateway()
  const trust = [
    'StrictHostKeyChecking=yes',
    'GlobalKnownHostsFile=/dev/null',
    'UpdateHostKeys=no',
    'VerifyHostKeyDNS=no',
  ]
  const privacy = ['ForwardAgent=no', 'ForwardX11=no', 'ClearAllForwardings=yes', 'AddKeysToAgent=no']
  expect(await gatewaySshArguments(deps, record)).toEqual(expect.arrayContaining([...trust, ...privacy]))
})

test('a cloud remembers the gateway that was removed last, whose volumes it has kept', async () => {
  const { deps, record } = await createGateway()
  for (const id of ['gw0000000000', 'gwffffffffff']) await saveGatewayRecord(deps, { ...record, id, phase: 'removed' })
  await recordRemoval(deps, ID)
  expect(await readGatewaysByCloud(deps)).toMatchObject({ site: { id: ID } })
})

test('ssh stops trusting a host key that the record no longer has', async () => {
  const { deps, record } = await createGateway()
  for (const key of [ONE_TIME_KEY, HOST_KEY]) await gatewaySshArguments(deps, { ...record, hostKeys: [key] })
  expect(readFileSync(join(gatewaysFolder(deps), `${ID}.known_hosts`), 'utf8')).toBe(`${ID} ${HOST_KEY}\n`)
})
