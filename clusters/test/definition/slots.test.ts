import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { describe, expect, test } from 'vitest'
import { chooseSlot, pendingSlots, type SlotEntry, type SlotInput } from '../../src/definition/slots.ts'

const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', count: 1 },
    { name: 'proxy', kind: 'per-cloud', count: 2 },
    { name: 'worker', kind: 'scalable', max: 3 },
    { name: 'free', kind: 'per-cloud' },
  ],
  clouds: [{ name: 'north' }, { name: 'south', max: 2 }],
}
const LATER = 1000

let tokens = 0
/** Journal entries for one token: issued, and also used if a peer is given. */
function token(service: string, cloud: string, slot: number, generation = 0, peer?: string): readonly SlotEntry[] {
  tokens += 1
  const hash = String(tokens).padStart(64, '0')
  const entry = { service, cloud, slot, generation }
  const issued = { hash, slot: entry, expiresAt: LATER }
  const entries: SlotEntry[] = [{ type: 'issued', token: issued }]
  return peer === undefined ? entries : [...entries, { type: 'used', hash, peer }]
}

function facts(entries: readonly (readonly SlotEntry[])[], change: Partial<SlotInput> = {}): SlotInput {
  return { definition: DEFINITION, entries: entries.flat(), isRevoked: () => false, now: 0, ...change }
}
const code = (run: () => unknown) => {
  try {
    return run()
  } catch (error) {
    return error instanceof Error && 'code' in error ? error.code : error
  }
}

describe("the next machine's slot", () => {
  test('is the lowest that is neither occupied nor reserved', () => {
    const entries = [token('free', 'north', 0, 0, 'a'), token('free', 'north', 1), token('free', 'north', 3, 0, 'b')]
    expect(chooseSlot({ service: 'free', cloud: 'north' }, facts(entries))).toMatchObject({ slot: 2, generation: 0 })
    expect(chooseSlot({ service: 'free', cloud: 'south' }, facts(entries))).toMatchObject({ slot: 0, generation: 0 })
  })

  test('is free again when its token expires, or with a new generation when its holder is revoked', () => {
    const request = { service: 'proxy', cloud: 'north' }
    const open = facts([token('proxy', 'north', 0), token('proxy', 'north', 1)])
    expect(code(() => chooseSlot(request, open))).toBe('no-free-slot')
    expect(chooseSlot(request, { ...open, now: LATER })).toMatchObject({ slot: 0, generation: 0 })
    const issued = facts([token('proxy', 'north', 0, 4, 'a'), token('proxy', 'north', 1, 0, 'b')])
    expect(code(() => chooseSlot(request, issued))).toBe('no-free-slot')
    expect(chooseSlot(request, { ...issued, isRevoked: (peer) => peer === 'a' })).toMatchObject({
      slot: 0,
      generation: 5,
    })
  })

  test('can be named for replacement, even after a lost token or when all slots are taken', () => {
    const request = { service: 'head', cloud: 'north', slot: 0 }
    expect(chooseSlot(request, facts([token('head', 'north', 0, 0, 'a')]))).toMatchObject({ generation: 1 })
    const replacing = facts([token('head', 'north', 0, 0, 'a'), token('head', 'north', 0, 1)])
    expect(chooseSlot(request, replacing)).toMatchObject({ generation: 1 })
    expect(code(() => chooseSlot({ ...request, slot: 1 }, replacing))).toBe('no-such-slot')
  })

  test("respects singleton and worker limits across all clouds, and each cloud's max", () => {
    const head = facts([token('head', 'north', 0, 0, 'a')])
    expect(code(() => chooseSlot({ service: 'head', cloud: 'south' }, head))).toBe('no-free-slot')
    const workers = facts([0, 1, 2].map((slot) => token('worker', 'north', slot, 0, `w${slot}`)))
    expect(code(() => chooseSlot({ service: 'worker', cloud: 'south' }, workers))).toBe('no-free-slot')
    const full = facts([token('free', 'south', 0, 0, 'a'), token('proxy', 'south', 0, 0, 'b')])
    expect(code(() => chooseSlot({ service: 'free', cloud: 'south' }, full))).toBe('no-free-slot')
    expect(chooseSlot({ service: 'free', cloud: 'south', slot: 0 }, full)).toMatchObject({ generation: 1 })
  })

  test('must belong to a service and cloud in the definition', () => {
    expect(code(() => chooseSlot({ service: 'none', cloud: 'north' }, facts([])))).toBe('no-such-slot')
    expect(code(() => chooseSlot({ service: 'free', cloud: 'none' }, facts([])))).toBe('no-such-slot')
  })

  test('is pending until its machine joins or its token expires', () => {
    const entries = [token('free', 'north', 0, 0, 'a'), token('free', 'north', 1)].flat()
    expect(pendingSlots(entries, 0)).toEqual([
      { service: 'free', cloud: 'north', slot: 1, generation: 0, expiresAt: LATER },
    ])
    expect(pendingSlots(entries, LATER)).toEqual([])
  })
})
