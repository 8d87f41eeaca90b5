import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { signClusterAccess } from '@muster/protocol/orders/signed-definition.ts'
import { describe, expect, it } from 'vitest'
import {
  OWNER_CLIENT,
  signAsOwner,
  signDefinitionText,
  simulatedClient,
  simulatedKeyring,
} from '../../simulator/owner.ts'
import { issueCertificate, verifyCertificate } from '../../src/trust/certificate.ts'
import { namedMembership, newerDefinition, openDefinition, verifyDefinition } from '../../src/trust/definition.ts'
import type { Role } from '../../src/trust/membership.ts'
import { addRevocations, NO_REVOCATIONS, signRevocations, verifyRevocations } from '../../src/trust/revocation.ts'
import { createRoster } from '../../src/trust/roster.ts'
import {
  agentA,
  agentB,
  CLUSTER,
  CONTENT,
  causeOfRejection,
  coordinator,
  defineCluster,
  identityOf,
  START,
  stranger,
  TRUST,
} from './cluster.ts'

const HOUR = 60 * 60_000
const SKEW = 150_000
const member = identityOf(10)
const definition = defineCluster()
const seat = (
  changes: Partial<{ cloud: string; service: string; generation: number; role: Role; cluster: string }> = {},
) => ({
  cluster: changes.cluster ?? CLUSTER,
  peer: member.peer,
  role: changes.role ?? 'worker',
  slot: {
    service: changes.service ?? 'worker',
    cloud: changes.cloud ?? 'a',
    slot: 3,
    generation: changes.generation ?? 1,
  },
})
const check = (token: string, now = START, expiredForMs = 0) =>
  verifyCertificate(token, { definition, revocations: NO_REVOCATIONS, now, expiredForMs })
/** The same token with another payload under the old signature. */
const forge = (token: string, change: (claims: Record<string, unknown>) => void) => {
  const [head, payload = '', signature] = token.split('.')
  const claims = JSON.parse(Buffer.from(payload, 'base64url').toString()) as Record<string, unknown>
  change(claims)
  return [head, Buffer.from(JSON.stringify(claims)).toString('base64url'), signature].join('.')
}

describe('The signed definition', () => {
  it('is verified as it was signed', () => {
    expect(verifyDefinition(definition.token, TRUST)).toMatchObject({ ...CONTENT, token: definition.token })
  })

  it('is refused when it was signed with another key, altered, or belongs to another cluster', async () => {
    const text = Buffer.from(definition.token, 'base64url').toString('latin1')
    const altered = Buffer.from(text.replace('"version":1', '"version":9'), 'latin1').toString('base64url')
    const foreign = signDefinitionText({ ...CONTENT, cluster: `clu_${'8'.repeat(26)}` })
    for (const token of [signDefinitionText(CONTENT, simulatedClient('stranger')), altered, foreign]) {
      expect(await causeOfRejection(() => verifyDefinition(token, TRUST))).toBe('definition-forged')
    }
    verifyDefinition(foreign, { ...TRUST, cluster: `clu_${'8'.repeat(26)}` })
    expect(await causeOfRejection(() => verifyDefinition(foreign, TRUST))).toBe('definition-forged')
    expect(await causeOfRejection(() => openDefinition(foreign, CLUSTER))).toBe('definition-other-cluster')
  })

  it('has no duplicate peer, cloud or service, and no service with a reserved name', async () => {
    const twice = [
      { clouds: [...CONTENT.clouds, { name: 'c', agents: [{ peer: agentA.peer, addresses: [] }] }] },
      { clouds: [...CONTENT.clouds, { name: 'a', agents: [{ peer: stranger.peer, addresses: [] }] }] },
      { clouds: [{ name: 'a', agents: [{ peer: coordinator.peer, addresses: [] }] }] },
      { services: [...CONTENT.services, { name: 'proxy', kind: 'scalable' as const, ownsDemand: false }] },
      { clouds: [{ name: 'a', agents: [{ peer: `12D3Koo${'z'.repeat(45)}`, addresses: [] }] }] },
      { services: [{ name: 'cloud-agent', kind: 'scalable' as const, ownsDemand: false }] },
    ]
    for (const change of twice)
      expect(await causeOfRejection(() => defineCluster(change)), JSON.stringify(change)).toBe('malformed')
  })

  it('is only replaced by a higher serial, and never by other content with the same serial', async () => {
    const next = defineCluster({ version: 2 })
    expect(newerDefinition(definition, next)).toBe(next)
    expect(newerDefinition(next, next)).toBe(next)
    expect(() => newerDefinition(next, definition)).toThrow(/older/)
    const other = defineCluster({ name: 'other' })
    expect(() => newerDefinition(definition, other)).toThrow(/Two different definitions/)
  })

  it('is replaced, whatever its serial, by one that removes its signer', () => {
    const thief = simulatedClient('thief')
    const versions = [[OWNER_CLIENT], [OWNER_CLIENT, thief], [OWNER_CLIENT]].map((clients, index) =>
      signKeyring(simulatedKeyring(index + 1, clients), OWNER_CLIENT),
    )
    const { accountId, clients } = simulatedKeyring(1, [thief])
    const accessOf = (version: number, administrators: readonly string[]) =>
      signClusterAccess(
        {
          ...{ accountId, cluster: CLUSTER, version, agents: [agentA.peer, agentB.peer] },
          administrators: administrators.map((login) => ({ accountId: `acc_${'1'.repeat(26)}`, login, clients })),
        },
        OWNER_CLIENT,
      )
    for (const [granted, removed] of [
      [{ keyrings: versions.slice(0, 2) }, { keyrings: versions }],
      [{ access: accessOf(2, ['bob']) }, { access: accessOf(4, []) }],
    ]) {
      const roster = createRoster(definition)
      const accept = ({ token }: { readonly token: string }) => roster.acceptDefinition(token, false).serial
      const last = signAsOwner({ ...CONTENT, ...granted, serial: Number.MAX_SAFE_INTEGER }, thief)
      accept(last)
      // A definition from before the signer was added does not list it either.
      expect(() => accept(definition)).toThrow(/older|outdated/)
      expect(() => accept(defineCluster({ ...granted, serial: 3 }))).toThrow(/older/)
      expect(accept(defineCluster({ ...removed, serial: 4 }))).toBe(4)
      expect(() => accept(last)).toThrow(/refused/)
    }
  })

  it('is not replaced by a lower serial with an earlier keyring, or with a later one that keeps its signer', () => {
    const phone = simulatedClient('phone')
    const keyrings = [[OWNER_CLIENT], [OWNER_CLIENT, phone], [OWNER_CLIENT, phone]].map((clients, index) =>
      signKeyring(simulatedKeyring(index + 1, clients), OWNER_CLIENT),
    )
    const current = signAsOwner({ ...CONTENT, keyrings: keyrings.slice(0, 2), serial: 9 }, phone)
    for (const versions of [1, 3]) {
      const older = defineCluster({ keyrings: keyrings.slice(0, versions), serial: 8 })
      expect(() => newerDefinition(current, older)).toThrow(/older/)
    }
  })

  it('makes members of the peers that it names, and of no others', () => {
    expect(namedMembership(definition, coordinator.peer)?.role).toBe('coordinator')
    expect(namedMembership(definition, agentB.peer)).toMatchObject({ role: 'cloud-agent', slot: { cloud: 'b' } })
    expect(namedMembership(definition, stranger.peer)).toBeUndefined()
  })
})

describe('A membership certificate', () => {
  it('states what its issuer signed', async () => {
    const token = await issueCertificate(seat(), agentA, { now: START + 999 })
    expect(await check(token)).toEqual({
      ...seat(),
      issuer: agentA.peer,
      issuedAt: START,
      expiresAt: START + 24 * HOUR,
    })
    expect(token.length).toBeLessThan(800)
  })

  it('is refused when its signer may not admit members in that cloud', async () => {
    for (const issuer of [stranger, agentB, member]) {
      expect(await causeOfRejection(check(await issueCertificate(seat(), issuer, { now: START })))).toBe(
        'issuer-unknown',
      )
    }
    expect(await causeOfRejection(check(await issueCertificate(seat({ cloud: 'c' }), agentA, { now: START })))).toBe(
      'issuer-unknown',
    )
  })

  it('is refused when any claim was changed after it was signed', async () => {
    const token = await issueCertificate(seat(), agentA, { now: START })
    const changes: ((claims: Record<string, unknown>) => void)[] = [
      (claims) => Object.assign(claims, { sub: stranger.peer }),
      (claims) => Object.assign(claims, { exp: Number(claims['exp']) + 1 }),
      (claims) => Object.assign(claims, { slot: { service: 'worker', cloud: 'a', slot: 4, generation: 1 } }),
    ]
    for (const change of changes) {
      expect(await causeOfRejection(check(forge(token, change))), change.toString()).toBe('certificate-forged')
    }
  })

  it('is refused in another cluster', async () => {
    const token = await issueCertificate(seat({ cluster: 'clu_other' }), agentA, { now: START })
    expect(await causeOfRejection(check(token))).toBe('certificate-other-cluster')
  })

  it('is valid from 150 s before its issue to 150 s after its expiry, to allow for clock skew', async () => {
    const token = await issueCertificate(seat(), agentA, { now: START, ttlMs: HOUR })
    const causeAt = (now: number) => causeOfRejection(check(token, now))
    expect(await causeAt(START - SKEW - 1)).toBe('certificate-not-yet-valid')
    expect(await causeAt(START - SKEW)).toBe('none')
    expect(await causeAt(START + HOUR + SKEW - 1)).toBe('none')
    expect(await causeAt(START + HOUR + SKEW)).toBe('certificate-expired')
    expect(await causeOfRejection(check(token, START + 2 * HOUR, HOUR))).toBe('none')
  })

  it('is refused when it is valid for more than a day', async () => {
    const token = await issueCertificate(seat(), agentA, { now: START, ttlMs: 25 * HOUR })
    expect(await causeOfRejection(check(token))).toBe('certificate-too-long')
  })

  it('is refused when its role differs from that of its service', async () => {
    const wrong: [string, Role][] = [
      ['worker', 'demand-owner'],
      ['worker', 'cloud-agent'],
      ['proxy', 'demand-owner'],
      ['head', 'fixed'],
      ['unknown', 'worker'],
    ]
    for (const [service, role] of wrong) {
      const token = await issueCertificate(seat({ service, role }), agentA, { now: START })
      expect(await causeOfRejection(check(token)), `${service} ${role}`).toBe('wrong-role')
    }
    const head = await issueCertificate(seat({ service: 'head', role: 'demand-owner' }), agentA, { now: START })
    expect(await causeOfRejection(check(head))).toBe('none')
  })

  it('is not confused with another document of the same signer', async () => {
    const list = await signRevocations({ cluster: CLUSTER, version: 1, now: START, peers: [] }, agentA)
    expect(await causeOfRejection(check(list))).toBe('malformed')
    expect(await causeOfRejection(check(definition.token))).not.toBe('none')
  })

  it('is refused under another type, even with the claims of a certificate', async () => {
    const claims = (await issueCertificate(seat(), agentA, { now: START })).split('.')[1] ?? ''
    const copy: object = JSON.parse(Buffer.from(claims, 'base64url').toString())
    expect(await causeOfRejection(check(await agentA.signJws(copy, 'muster-member+jwt')))).toBe('none')
    expect(await causeOfRejection(check(await agentA.signJws(copy, 'JWT')))).toBe('malformed')
  })

  it('is refused with a typed error when it is no certificate at all', async () => {
    const token = await issueCertificate(seat(), agentA, { now: START })
    const bad = [
      '',
      '.',
      '..',
      '...',
      'a.b.c',
      token.slice(0, -10),
      `${token}.`,
      token.replace('.', '..'),
      `${'['.repeat(2000)}`,
    ]
    for (const text of bad)
      expect(['malformed', 'certificate-forged'], text.slice(0, 40)).toContain(await causeOfRejection(check(text)))
    expect(await causeOfRejection(check('x'.repeat(5000)))).toBe('too-large')
    const [, payload] = token.split('.')
    const unsigned = `${Buffer.from('{"alg":"none","typ":"muster-member+jwt"}').toString('base64url')}.${payload}.`
    expect(await causeOfRejection(check(unsigned))).toBe('certificate-forged')
  })
})

describe('A revocation', () => {
  it('ends a membership when it comes from the issuer, but not from the coordinator or another agent', async () => {
    const token = await issueCertificate(seat(), agentA, { now: START })
    for (const [issuer, expected] of [
      [agentA, 'certificate-revoked'],
      [coordinator, 'none'],
      [agentB, 'none'],
    ] as const) {
      const list = await signRevocations({ cluster: CLUSTER, version: 1, now: START, peers: [member.peer] }, issuer)
      const revocations = addRevocations(NO_REVOCATIONS, await verifyRevocations(list, definition))
      expect(await causeOfRejection(verifyCertificate(token, { definition, revocations, now: START }))).toBe(expected)
    }
  })

  it('is refused from non-members, from another cluster, and when a newer list is known', async () => {
    const list = (version: number, by = agentA, cluster = CLUSTER) =>
      signRevocations({ cluster, version, now: START, peers: [] }, by)
    expect(await causeOfRejection(verifyRevocations(await list(1, stranger), definition))).toBe('issuer-unknown')
    expect(await causeOfRejection(verifyRevocations(await list(1, agentA, 'x'), definition))).toBe(
      'certificate-other-cluster',
    )
    const forged = forge(await list(1), (claims) => Object.assign(claims, { peers: [member.peer] }))
    expect(await causeOfRejection(verifyRevocations(forged, definition))).toBe('revocations-forged')
    const roster = createRoster(definition)
    await roster.acceptRevocations(await list(2))
    expect(await causeOfRejection(roster.acceptRevocations(await list(1)))).toBe('revocations-stale')
    expect(await causeOfRejection(roster.acceptRevocations(await list(2)))).toBe('revocations-stale')
    expect(await causeOfRejection(roster.acceptRevocations(await list(1, agentB)))).toBe('none')
  })
})

describe('The roster', () => {
  it('lists members while their certificate is valid, and forgets them afterwards', async () => {
    const roster = createRoster(definition)
    expect(roster.membershipOf(member.peer, START)).toBe('no-certificate')
    await roster.admit(await issueCertificate(seat(), agentA, { now: START, ttlMs: HOUR }), START)
    expect(roster.membershipOf(member.peer, START)).toMatchObject({ role: 'worker' })
    expect(roster.membershipOf(member.peer, START + HOUR + SKEW)).toBe('certificate-expired')
    expect(roster.sweep(START + HOUR + SKEW)).toEqual([member.peer])
    expect(roster.membershipOf(member.peer, START + HOUR + SKEW)).toBe('no-certificate')
  })

  it('removes members that were revoked, or whose issuer or service is no longer defined', async () => {
    const certificate = await issueCertificate(seat(), agentA, { now: START })
    const revoking = createRoster(definition)
    await revoking.admit(certificate, START)
    await revoking.acceptRevocations(
      await signRevocations({ cluster: CLUSTER, version: 1, now: START, peers: [member.peer] }, agentA),
    )
    expect(revoking.membershipOf(member.peer, START)).toBe('certificate-revoked')
    const redefined = createRoster(definition)
    await redefined.admit(certificate, START)
    await redefined.acceptDefinition(defineCluster({ version: 2, clouds: CONTENT.clouds.slice(1) }).token)
    expect(redefined.membershipOf(member.peer, START)).toBe('issuer-unknown')
    expect(redefined.membershipOf(agentA.peer, START)).toBe('no-certificate')
  })

  it('fences off the former queue owner in another cloud, but no other service there', async () => {
    const roster = createRoster(definition)
    const admit = async (service: string, cloud: string, generation: number, number: number) => {
      const { peer } = identityOf(number)
      const role = service === 'head' ? 'demand-owner' : 'fixed'
      const content = { ...seat({ service, cloud, generation, role }), peer }
      const certificate = await issueCertificate(content, cloud === 'a' ? agentA : agentB, { now: START })
      await roster.admit(certificate, START)
      return peer
    }
    const [head, proxy] = [await admit('head', 'a', 3, 11), await admit('proxy', 'a', 3, 12)]
    await admit('head', 'b', 5001, 13)
    await admit('proxy', 'b', 5001, 14)
    expect(roster.membershipOf(head, START)).toBe('slot-superseded')
    expect(roster.membershipOf(proxy, START)).toMatchObject({ slot: { cloud: 'a' } })
  })

  it('prefers the later generation of two certificates that a peer got in the same second', async () => {
    const old = await issueCertificate(seat(), agentA, { now: START })
    const next = await issueCertificate(seat({ generation: 2 }), agentA, { now: START + 500 })
    const roster = createRoster(definition)
    await roster.admit(old, START + 500)
    await roster.admit(next, START + 500)
    expect(roster.membershipOf(member.peer, START + 500)).toMatchObject({ slot: { generation: 2 } })
    expect(await causeOfRejection(roster.admit(old, START + 500))).toBe('slot-superseded')
  })

  it('removes a member whose slot was taken by another, in whatever order the certificates arrive', async () => {
    const old = await issueCertificate(seat(), agentA, { now: START })
    const next = await issueCertificate({ ...seat({ generation: 2 }), peer: stranger.peer }, agentA, { now: START })
    const inOrder = createRoster(definition)
    await inOrder.admit(old, START)
    await inOrder.admit(next, START)
    expect(inOrder.membershipOf(member.peer, START)).toBe('slot-superseded')
    expect(inOrder.membershipOf(stranger.peer, START)).toMatchObject({ slot: { generation: 2 } })
    const reversed = createRoster(definition)
    await reversed.admit(next, START)
    expect(await causeOfRejection(reversed.admit(old, START))).toBe('slot-superseded')
  })

  it('is bounded, and frees capacity by removing former members', async () => {
    const roster = createRoster(definition, 2)
    const admit = async (number: number, now: number) => {
      const slot = { ...seat().slot, slot: number }
      return roster.admit(
        await issueCertificate({ ...seat(), peer: identityOf(number).peer, slot }, agentA, { now, ttlMs: HOUR }),
        now,
      )
    }
    await admit(20, START)
    await admit(21, START)
    expect(await causeOfRejection(admit(22, START))).toBe('store-full')
    expect(await causeOfRejection(admit(22, START + 2 * HOUR))).toBe('none')
    expect(roster.members(START + 2 * HOUR)).toHaveLength(1)
  })
})
