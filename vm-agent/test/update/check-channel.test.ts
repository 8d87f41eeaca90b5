import { generateKeyPairSync } from 'node:crypto'
import { type ReleaseSigner, sealChannel } from '@muster/protocol/release/channel.ts'
import { expect, test } from 'vitest'
import { type ChannelCheck, checkChannel } from '../../src/update/check-channel.ts'
import type { UpdateHistory } from '../../src/update/update-history.ts'
import { makeTree } from '../apply/tree-fixture.ts'

const newSigner = () => generateKeyPairSync('ed25519').privateKey.export({ format: 'jwk' }) as ReleaseSigner
const publisher = newSigner()
const seen = (version: string, month: number, channel = 'stable') => ({
  channel,
  version,
  publishedAt: new Date(Date.UTC(2026, month)).toISOString(),
})

/** Checks the channel `stable` in June, on a machine that runs 1.0.0. */
async function check(
  release: ReturnType<typeof seen>,
  earlier: readonly ReturnType<typeof seen>[],
  { signer = publisher, keys = publisher.x } = {},
) {
  const file = { name: 'muster-agent', os: 'linux', arch: 'x64', bytes: 7, sha256: 'ab'.repeat(32) } as const
  const sealed = await sealChannel({ ...release, commit: '0123abc', files: [file] }, signer)
  const { verdict, history } = await checkChannel({
    source: { channel: async () => sealed } as unknown as ChannelCheck['source'],
    channel: 'stable',
    root: makeTree({ 'etc/muster/release.keys': keys }),
    facts: {
      running: '1.0.0',
      platform: { os: 'linux', arch: 'x64' },
      now: Date.UTC(2026, 5),
    } as ChannelCheck['facts'],
    history: { seen: earlier, failed: [] } as unknown as UpdateHistory,
    signal: AbortSignal.any([]),
  })
  return [verdict.verdict, history.seen.find(({ channel }) => channel === 'stable')?.version]
}

test('a release counts only if a pinned key has signed it', async () => {
  await expect(check(seen('2.0.0', 1), [], { signer: newSigner() })).rejects.toThrow()
  await expect(check(seen('2.0.0', 1), [], { keys: '# none yet\n' })).rejects.toMatchObject({ code: 'no-keys' })
})

test('the newest release of a channel is remembered, so that a mirror cannot offer an older one', async () => {
  expect(await check(seen('2.0.0', 1), [seen('9.0.0', 4, 'testing')])).toEqual(['newer', '2.0.0'])
  expect(await check(seen('3.0.0', 2), [seen('2.0.0', 1)])).toEqual(['newer', '3.0.0'])
  expect(await check(seen('2.0.0', 1), [seen('3.0.0', 2)])).toEqual(['refused', '3.0.0'])
  expect(await check(seen('2.0.0', 3), [seen('3.0.0', 2)])).toEqual(['refused', '3.0.0'])
  expect(await check(seen('4.0.0', 1), [seen('3.0.0', 2)])).toEqual(['refused', '3.0.0'])
})

test('a release from the future is not remembered, because it would block all real ones', async () => {
  expect(await check(seen('4.0.0', 11), [seen('3.0.0', 2)])).toEqual(['refused', '3.0.0'])
})

test("a release is remembered even if this machine cannot use it, or the machine's clock is a little behind", async () => {
  expect(await check(seen('0.9.0', 1), [])).toEqual(['refused', '0.9.0'])
  const soon = { ...seen('2.0.0', 5), publishedAt: new Date(Date.UTC(2026, 5) + 60_000).toISOString() }
  expect(await check(soon, [])).toEqual(['newer', '2.0.0'])
})
