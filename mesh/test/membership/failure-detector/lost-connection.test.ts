import { DIRECTORY_REFRESH } from '@muster/mesh/internal/records/record.ts'
import { describe, expect, test } from 'vitest'
import { connectedTo, probeOf, suspectedBy } from './observer.ts'

describe('a lost connection', () => {
  test('immediately triggers one direct and two indirect probes', () => {
    const me = connectedTo('x', 'r1', 'r2', 'r3')
    const effects = me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false })
    expect(effects.filter(({ type }) => type === 'probe')).toHaveLength(1)
    const through = effects.filter((effect) => effect.type === 'indirect-probe')
    expect(new Set(through.map(({ proxy }) => proxy)).size).toBe(2)
    expect(through.some(({ proxy }) => proxy === 'x')).toBe(false)
  })

  test('that was closed on purpose has no consequences', () => {
    const me = connectedTo('x', 'r1')
    expect(me.at(500, { type: 'disconnected', peer: 'x', isGraceful: true })).toEqual([])
    expect(me.status('x')).toBe('alive')
  })

  test('leads to a suspicion only when a proxy could not reach the member either', () => {
    const me = connectedTo('x', 'r1', 'r2')
    const probe = probeOf(me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false }))
    expect(me.at(600, { type: 'probe-failed', peer: 'x', probe })).toEqual([])
    expect(me.at(610, { type: 'indirect-probe-result', peer: 'x', probe, isReachable: undefined })).toEqual([])
    const last = me.at(620, { type: 'indirect-probe-result', peer: 'x', probe, isReachable: false })
    expect(last).toContainEqual({ type: 'suspect', peer: 'x', about: { bootId: 1, sequence: 0 } })
    expect(me.status('x')).toBe('suspect')
  })

  test('does not count against the member when no proxy responds, because this node may be isolated', () => {
    const me = connectedTo('x', 'r1', 'r2')
    me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false })
    for (let ms = 1_000; ms < 30_000; ms += 500) me.at(ms, { type: 'tick' })
    expect(me.effects.some(({ type }) => type === 'suspect')).toBe(false)
    expect(me.status('x')).toBe('alive')
  })

  test('is probed again later, when a proxy may respond', () => {
    const me = connectedTo('x', 'r')
    me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false })
    for (let ms = 1_000; ms < 13_000; ms += 500) me.at(ms, { type: 'tick' })
    const before = me.effects.length
    for (let ms = 13_000; ms < 24_000; ms += 500) me.at(ms, { type: 'tick' })
    const again = me.effects.slice(before)
    const probe = probeOf(again)
    me.at(24_000, { type: 'probe-failed', peer: 'x', probe })
    const last = me.at(24_010, { type: 'indirect-probe-result', peer: 'x', probe, isReachable: false })
    expect(last).toContainEqual({ type: 'suspect', peer: 'x', about: { bootId: 1, sequence: 0 } })
  })

  test('is probed again when no member confirms the suspicion, which is dropped if no proxy responds', () => {
    const me = connectedTo('x', 'r')
    const first = probeOf(me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false }))
    me.at(600, { type: 'indirect-probe-result', peer: 'x', probe: first, isReachable: false })
    me.at(700, { type: 'probe-failed', peer: 'x', probe: first })
    const second = probeOf(me.at(15_700, { type: 'tick' }))
    expect(me.status('x')).toBe('suspect')
    me.at(15_800, { type: 'indirect-probe-result', peer: 'x', probe: second, isReachable: false })
    const reported = me.at(15_900, { type: 'probe-failed', peer: 'x', probe: second })
    expect(reported).toContainEqual({ type: 'suspect', peer: 'x', about: { bootId: 1, sequence: 0 } })
    const third = probeOf(me.at(30_900, { type: 'tick' }))
    me.at(31_000, { type: 'indirect-probe-result', peer: 'x', probe: third, isReachable: undefined })
    expect(me.status('x')).toBe('suspect')
    me.at(31_100, { type: 'probe-failed', peer: 'x', probe: third })
    expect(me.status('x')).toBe('alive')
  })

  test('is ignored when any probe reaches the member', () => {
    const me = connectedTo('x', 'r1', 'r2')
    const probe = probeOf(me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false }))
    me.at(600, { type: 'probe-failed', peer: 'x', probe })
    me.at(620, { type: 'indirect-probe-result', peer: 'x', probe, isReachable: true })
    me.at(630, { type: 'indirect-probe-result', peer: 'x', probe, isReachable: false })
    expect(me.status('x')).toBe('alive')
  })
})

describe('the members of a cloud that are not neighbors', () => {
  /** Of cloud b, only `x` and `y` are neighbors. Servers have long-lived records. */
  function besideCloud() {
    const me = connectedTo('proxy')
    const record = { version: { bootId: 1, sequence: 0 }, ttlMs: DIRECTORY_REFRESH.ttlMs, isFollowed: true }
    for (const peer of ['x', 'y', 'server']) me.at(0, { type: 'seen', peer, cloud: 'b', ...record })
    me.at(0, { type: 'seen', peer: 'other-server', cloud: 'c', ...record })
    me.receive(0, 'worker', 0, 'b')
    for (const peer of ['x', 'y']) me.at(0, { type: 'connected', peer })
    return me
  }

  function probedSoon(me: ReturnType<typeof besideCloud>) {
    me.at(12_000, { type: 'tick' })
    const probed = me.effects.flatMap((effect) => (effect.type === 'probe' ? [effect.peer] : []))
    return [...new Set(probed)].filter((peer) => peer !== 'x' && peer !== 'y')
  }

  test('are probed when the last connection to it is lost, unless their records expire soon', () => {
    const me = besideCloud()
    for (const peer of ['x', 'y']) me.at(500, { type: 'disconnected', peer, isGraceful: false })
    expect(probedSoon(me)).toEqual(['server'])
  })

  test('are probed when a probe finds the last connection to it dead', () => {
    const me = besideCloud()
    me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false })
    const probe = probeOf(me.at(600, suspectedBy('proxy', 'y')))
    me.at(700, { type: 'indirect-probe-result', peer: 'y', probe, isReachable: false })
    expect(me.at(800, { type: 'probe-failed', peer: 'y', probe })).toContainEqual({ type: 'hang-up', peer: 'y' })
    expect(probedSoon(me)).toEqual(['server'])
  })

  test('are not probed while a connection to it remains', () => {
    const me = besideCloud()
    me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false })
    expect(probedSoon(me)).toEqual([])
  })

  test('are not probed when the connections were closed on purpose', () => {
    const me = besideCloud()
    for (const peer of ['x', 'y']) me.at(500, { type: 'disconnected', peer, isGraceful: true })
    expect(probedSoon(me)).toEqual([])
  })
})
