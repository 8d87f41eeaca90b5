import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MeshError } from '@muster/mesh/mesh-error.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { createMembership } from '@muster/vm-agent/cluster/membership.ts'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const JOIN = `[muster]
cluster=clu_1
owner=m3Jq0Zb7cT1xVn8RkYw2LhD5uGf9sPa4EoC6iNtXyBU
issuer=12D3KooWQJX2nF5vTf7gEu1kWMBPDQa7pVq9h9Cs7uLKXFZ8Mgsb
addresses=/ip4/192.0.2.7/tcp/4001
token=0123456789abcdefghijABCDEFGHIJ0123456789abc
`

let root: string

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'muster-membership-'))
})

afterEach(async () => {
  await rm(root, { recursive: true, force: true })
})

const write = async (text: string) => {
  await mkdir(join(root, 'etc/muster'), { recursive: true })
  await writeFile(join(root, 'etc/muster/join.conf'), text)
}

/** A membership whose network never comes up. `tries` records the time and token of each attempt to start it. */
function startMembership() {
  const clock = createVirtualClock()
  const tries: { readonly at: number; readonly cluster: string }[] = []
  const membership = createMembership({
    clock,
    random: createSeededRandom(1),
    log: silentLog,
    root,
    async open({ cluster }) {
      tries.push({ at: clock.monotonic(), cluster })
      throw new MeshError('unreachable', 'no address can be listened at', { hint: 'Choose another.' })
    },
  })
  const stop = new AbortController()
  const ended = membership.service.run({ signal: stop.signal, ready: () => undefined })
  return {
    clock,
    tries,
    membership,
    async stop() {
      stop.abort()
      await ended
    },
  }
}

describe('the membership of a machine', () => {
  test('is inactive without a join file, and starts the network as soon as one appears', async () => {
    const { tries, membership, stop } = startMembership()
    expect(await membership.placeholders()).toEqual({ kind: 'no-cluster' })
    expect(membership.view()).toBeUndefined()
    await mkdir(join(root, 'etc'))
    await write(JOIN)
    await expect.poll(() => tries.length, { timeout: 30_000 }).toBe(1)
    await expect
      .poll(() => membership.view())
      .toMatchObject({ phase: 'problem', code: 'unreachable', hint: 'Choose another.' })
    expect(await membership.placeholders()).toEqual({ kind: 'cluster', values: new Map(), known: [] })
    await stop()
  })

  test('is retried with backoff, and immediately when the file changes', async () => {
    await write(JOIN)
    const { clock, tries, membership, stop } = startMembership()
    await expect.poll(() => membership.view()?.phase, { timeout: 30_000 }).toBe('problem')
    for (let round = 0; round < 20 && tries.length < 5; round++) {
      await expect.poll(() => clock.pending, { timeout: 30_000 }).toBeGreaterThan(0)
      await clock.advance(20_000)
    }
    expect(tries.length).toBeGreaterThanOrEqual(5)
    await write(JOIN.replace('clu_1', 'clu_2'))
    // One more attempt for the old file may have been in flight.
    await expect.poll(() => tries.at(-1)?.cluster, { timeout: 30_000 }).toBe('clu_2')
    await stop()
  })
})
