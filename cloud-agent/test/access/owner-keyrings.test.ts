import { keyringFingerprint, signKeyring } from '@muster/protocol/orders/keyring.ts'
import type { Party } from '@muster/protocol/orders/party.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { openOwnerKeyrings } from '../../src/access/owner-keyrings.ts'
import { drawClient, keyringOf, OWNER } from '../deployments/signed-deployment.ts'

const CLOUD_OWNER = 'acc_01jd0000000000000000000007'
const BOB = 'acc_01jd0000000000000000000009'

async function start(entries = new Map<string, unknown>()) {
  const [laptop, phone] = [await drawClient(), await drawClient()]
  const clock = createVirtualClock()
  const journal = {
    entryKeys: (prefix: string) => [...entries.keys()].filter((name) => name.startsWith(prefix)),
    getEntry: (name: string) => entries.get(name),
    setEntry: (name: string, value: unknown) => void entries.set(name, structuredClone(value)),
    deleteEntry: (name: string) => void entries.delete(name),
  }
  const open = () => openOwnerKeyrings(journal, clock, CLOUD_OWNER)
  const signed = (version: number, clients: readonly Party[], by: Party, account = OWNER) =>
    signKeyring(keyringOf(version, clients, account), by.signer)
  return { laptop, phone, clock, entries, open, signed }
}

test('each account has its own keyring, which only its own clients can change', async () => {
  const { laptop, phone, open, signed } = await start()
  const keyrings = open()
  keyrings.apply([signed(1, [phone], phone, BOB)])
  expect([keyrings.of(OWNER), keyrings.of(BOB)]).toEqual([undefined, undefined])
  keyrings.advance(keyringOf(1, [laptop]))
  keyrings.advance(keyringOf(4, [phone], BOB))
  keyrings.apply([signed(2, [phone], phone), signed(5, [phone, laptop], phone, BOB), 'bm9ib2R5'])
  for (const known of [keyrings, open()]) {
    expect([known.of(OWNER)?.version, known.of(BOB)?.version]).toEqual([1, 5])
  }
  // A rejected version is not requested again.
  expect(keyrings.latestVersions()).toEqual([
    { account: CLOUD_OWNER, version: 0 },
    { account: OWNER, version: 2 },
    { account: BOB, version: 5 },
  ])
})

test("the cloud owner's first keyring is trusted on first use and kept without a cluster", async () => {
  const { laptop, phone, clock, open, signed } = await start()
  const keyrings = open()
  keyrings.apply([signed(3, [laptop], laptop, CLOUD_OWNER), signed(4, [laptop, phone], laptop, CLOUD_OWNER)])
  expect(keyrings.of(CLOUD_OWNER)?.version).toBe(4)
  keyrings.apply([signed(5, [phone], await drawClient(), CLOUD_OWNER)])
  keyrings.prune(new Set())
  await clock.advance(60 * DAY_MS)
  keyrings.prune(new Set())
  expect(open().of(CLOUD_OWNER)?.version).toBe(4)
})

test('a verified keyring replaces only an older one', async () => {
  const { laptop, phone, open } = await start()
  const keyrings = open()
  keyrings.advance(keyringOf(3, [phone]))
  for (const version of [2, 3]) keyrings.advance(keyringOf(version, [laptop, phone]))
  expect([open().of(OWNER)?.version, knows(keyrings, laptop.keys.signing)]).toEqual([3, false])
})

test('a keyring outlives its clusters, until 200 others have been unused for a shorter time', async () => {
  const { laptop, phone, clock, open } = await start()
  const first = open()
  first.advance(keyringOf(1, [laptop]))
  first.advance(keyringOf(1, [phone], BOB))
  first.advance(keyringOf(1, [laptop], CLOUD_OWNER))
  first.prune(new Set([OWNER]))
  await clock.advance(400 * DAY_MS)
  const second = open()
  second.prune(new Set([OWNER]))
  expect(knows(second, phone.keys.signing)).toBe(true)
  for (let index = 1000; index < 1200; index += 1)
    second.advance(keyringOf(1, [laptop], `acc_${'0'.repeat(22)}${index}`))
  second.prune(new Set([OWNER]))
  expect([BOB, OWNER, CLOUD_OWNER].map((account) => open().of(account)?.version)).toEqual([undefined, 1, 1])
})

const pinOf = (keyring: Keyring) => ({ ...keyring, fingerprint: keyringFingerprint(keyring) })

test("a pinned owner is not trusted on first use: the coordinator's own keyring is ignored", async () => {
  const { laptop, phone: forger, open, signed } = await start()
  const keyrings = open()
  keyrings.pin(pinOf(keyringOf(3, [laptop], CLOUD_OWNER)))
  expect(keyrings.latestVersions()).toEqual([{ account: CLOUD_OWNER, version: 2 }])
  keyrings.apply([signed(3, [forger], forger, CLOUD_OWNER)])
  expect(keyrings.of(CLOUD_OWNER)?.clients).toEqual([])
  keyrings.apply([signed(3, [laptop], laptop, CLOUD_OWNER), signed(4, [laptop], laptop, CLOUD_OWNER)])
  expect([keyrings.of(CLOUD_OWNER)?.version, knows(keyrings, forger.keys.signing)]).toEqual([4, false])
})

test('a pin replaces a stored keyring at once, and only once', async () => {
  const { laptop: lost, phone, open, signed } = await start()
  const keyrings = open()
  keyrings.advance(keyringOf(9, [lost]))
  const pin = pinOf(keyringOf(2, [phone]))
  keyrings.pin(pin)
  keyrings.apply([signed(10, [lost], lost)])
  expect(knows(keyrings, lost.keys.signing)).toBe(false)
  keyrings.apply([signed(2, [phone], phone), signed(3, [phone], phone)])
  const restarted = open()
  restarted.pin(pin)
  expect(restarted.of(OWNER)).toEqual(keyringOf(3, [phone]))
})

test('a newer keyring in a deployment replaces the stored one, and an older one does not', async () => {
  const { laptop: lost, phone, open } = await start()
  const keyrings = open()
  for (const keyring of [keyringOf(1, [lost]), keyringOf(2, [phone]), keyringOf(1, [lost])]) keyrings.advance(keyring)
  expect(keyrings.of(OWNER)).toEqual(keyringOf(2, [phone]))
})

test('a second pin replaces the first', async () => {
  const { laptop: lost, phone, open, signed } = await start()
  const keyrings = open()
  keyrings.pin(pinOf(keyringOf(1, [lost])))
  keyrings.apply([signed(1, [lost], lost)])
  expect(knows(keyrings, lost.keys.signing)).toBe(true)
  keyrings.pin(pinOf(keyringOf(5, [lost])))
  keyrings.pin(pinOf(keyringOf(2, [phone])))
  keyrings.apply([signed(5, [lost], lost)])
  expect(knows(keyrings, lost.keys.signing)).toBe(false)
})

test('a pin applies again after its keyring was pruned', async () => {
  const { laptop, clock, open, signed } = await start()
  const [keyrings, pin] = [open(), pinOf(keyringOf(1, [laptop]))]
  keyrings.pin(pin)
  keyrings.apply([signed(1, [laptop], laptop)])
  keyrings.prune(new Set())
  await clock.advance(DAY_MS)
  for (let index = 1000; index < 1200; index += 1)
    keyrings.advance(keyringOf(1, [laptop], `acc_${'0'.repeat(22)}${index}`))
  keyrings.prune(new Set())
  expect(keyrings.of(OWNER)).toBeUndefined()
  keyrings.pin(pin)
  expect(keyrings.of(OWNER)?.clients).toEqual([])
})

test('versions that arrived before an account was known are requested again', async () => {
  const { laptop, phone, open, signed } = await start()
  const keyrings = open()
  keyrings.apply([signed(2, [phone], laptop)])
  keyrings.advance(keyringOf(1, [laptop]))
  expect(keyrings.latestVersions()).toContainEqual({ account: OWNER, version: 1 })
})

function knows(keyrings: ReturnType<typeof openOwnerKeyrings>, key: string): boolean {
  return [OWNER, BOB, CLOUD_OWNER].some((account) =>
    keyrings.of(account)?.clients.some(({ signing }) => signing === key),
  )
}
