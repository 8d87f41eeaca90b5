import { describe, expect, test } from 'vitest'
import { keyringFingerprint, signKeyring } from '../../src/orders/keyring.ts'
import type { Party } from '../../src/orders/party.ts'
import {
  authorityUnder,
  type DefinitionTrust,
  mayDeploy,
  openTrustedDefinition,
  signClusterAccess,
  signDefinition,
  trustAfter,
  verifyDefinition,
} from '../../src/orders/signed-definition.ts'
import type { Keyring } from '../../src/wire/accounts/keyring.ts'
import type { ClusterAccess } from '../../src/wire/clusters/signed-clusters.ts'
import { ACCOUNT, clientOf, newParty } from './parties.ts'

const CLUSTER = `clu_${'1'.repeat(26)}`
const OTHER_ACCOUNT = `acc_${'2'.repeat(26)}`
const [AGENT, OTHER_AGENT] = [`12D3Koo${'A'.repeat(45)}`, `12D3Koo${'B'.repeat(45)}`]
const [laptop, phone, deputy, stranger] = [await newParty(1), await newParty(2), await newParty(3), await newParty(4)]

function keyring(version: number, clients: readonly Party[], accountId = ACCOUNT): Keyring {
  return { accountId, version, clients: clients.map((party) => clientOf(party, 'device')) }
}
const KEYRING = keyring(2, [laptop, phone])

/** The list that makes `deputy` a co-administrator. */
function accessList(change: Partial<ClusterAccess> = {}, by = laptop): string {
  const administrators = [{ accountId: OTHER_ACCOUNT, login: 'bob', clients: [deputy.keys] }]
  return signClusterAccess(
    { accountId: ACCOUNT, cluster: CLUSTER, version: 5, administrators, agents: [AGENT], ...change },
    by.signer,
  )
}

function definitionBy(
  by: Party,
  { access = accessList(), head = signKeyring(KEYRING, laptop.signer), agents = [[AGENT]] } = {},
): string {
  const clouds = agents.map((peers, index) => ({
    name: `site-${index}`,
    agents: peers.map((peer) => ({ peer, addresses: [] })),
  }))
  return signDefinition(
    {
      ...{ cluster: CLUSTER, name: 'lab', version: 1, serial: 1, signedAt: '2026-01-01T00:00:00Z', coordinator: AGENT },
      ...{ clouds, services: [], document: '0'.repeat(64), keyrings: [head], access },
    },
    by.signer,
  )
}

const verify = (token: string, trust: Partial<DefinitionTrust> = {}) =>
  verifyDefinition(token, { cluster: CLUSTER, owner: KEYRING, ...trust })
const UNKNOWN_CLIENT = expect.objectContaining({ code: 'unknown-client' })

test("a definition is accepted from the owner's devices and her co-administrators, and from nobody else", () => {
  for (const open of [verify, openTrustedDefinition]) {
    for (const by of [phone, deputy]) expect(open(definitionBy(by)).by).toBe(by.keys.signing)
    expect(() => open(definitionBy(stranger))).toThrow(UNKNOWN_CLIENT)
  }
})

test('a definition is refused for another cluster, another pin, or with the keyring of another account', () => {
  const token = definitionBy(laptop)
  expect(verify(token, { owner: keyringFingerprint(KEYRING) }).cluster).toBe(CLUSTER)
  expect(() => verify(token, { cluster: CLUSTER.replace(/1$/, '2') })).toThrow('another cluster')
  expect(() => verify(token, { owner: keyringFingerprint(keyring(2, [stranger])) })).toThrow(UNKNOWN_CLIENT)
  const head = signKeyring(keyring(9, [laptop], OTHER_ACCOUNT), laptop.signer)
  expect(() => verify(definitionBy(laptop, { head }))).toThrow(UNKNOWN_CLIENT)
})

test("the authority is the newer of the owner's keyrings, so an old one brings no removed device back", () => {
  const versionWith = (head: Keyring, signer: Party) =>
    verify(definitionBy(laptop, { head: signKeyring(head, signer.signer) })).authority.keyring.version
  expect(versionWith(keyring(1, [laptop, stranger]), laptop)).toBe(2)
  expect(versionWith(keyring(7, [laptop, deputy]), deputy)).toBe(7)
})

test('a pinned device cannot sign a definition whose own keyring has removed it', () => {
  const head = signKeyring(keyring(3, [laptop]), laptop.signer)
  expect(() => verify(definitionBy(phone, { head }))).toThrow(UNKNOWN_CLIENT)
})

test('another keyring with the same version does not replace the trusted one', () => {
  const head = signKeyring(keyring(2, [laptop, stranger]), laptop.signer)
  expect(verify(definitionBy(laptop, { head })).authority.keyring).toEqual(KEYRING)
})

describe('a co-administrator', () => {
  test.each([
    ['for another cluster', accessList({ cluster: CLUSTER.replace(/1$/, '2') })],
    ['of another account', accessList({ accountId: OTHER_ACCOUNT })],
    ['that he has signed himself', accessList({}, deputy)],
  ])('gets no rights from a list %s', (_, access) => {
    expect(() => verify(definitionBy(deputy, { access }))).toThrow(UNKNOWN_CLIENT)
  })

  test('gets no rights from a list that has been superseded', () => {
    expect(verify(definitionBy(deputy), { accessVersion: 5 }).by).toBe(deputy.keys.signing)
    expect(() => verify(definitionBy(deputy), { accessVersion: 6 })).toThrow(UNKNOWN_CLIENT)
    const removal = verify(definitionBy(laptop, { access: accessList({ version: 6, administrators: [] }) }))
    expect(() => verifyDefinition(definitionBy(deputy), trustAfter(removal))).toThrow(UNKNOWN_CLIENT)
  })

  test("cannot add a cloud agent, which would get the cluster's secrets", () => {
    for (const agents of [[[AGENT, OTHER_AGENT]], [[AGENT], [OTHER_AGENT]]]) {
      expect(() => verify(definitionBy(deputy, { agents }))).toThrow('Only the owner')
      expect(verify(definitionBy(laptop, { agents })).by).toBe(laptop.keys.signing)
    }
  })

  test("cannot substitute the owner's keyring, which new machines would pin, but may know only an older one", () => {
    const withHead = (version: number, by: Party) => () =>
      verify(definitionBy(deputy, { head: signKeyring(keyring(version, [by]), by.signer) }))
    for (const version of [2, 3]) expect(withHead(version, deputy)).toThrow(UNKNOWN_CLIENT)
    expect(withHead(1, laptop)).not.toThrow()
  })

  test('loses his rights when the device that appointed him is removed', () => {
    const definition = verify(definitionBy(deputy))
    const mayDeployUnder = (current: Keyring | undefined) =>
      mayDeploy(authorityUnder(definition, current), deputy.keys.signing)
    expect([undefined, keyring(3, [laptop]), keyring(3, [phone])].map(mayDeployUnder)).toEqual([true, true, false])
  })
})

test('an oversized definition is refused before it is parsed', () => {
  expect(() => openTrustedDefinition('A'.repeat(4 * 2 ** 20))).toThrow('too large')
})
