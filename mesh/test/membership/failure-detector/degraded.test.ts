import { describe, expect, test } from 'vitest'
import { connectedTo, probeOf, suspectedBy } from './observer.ts'

type Observer = ReturnType<typeof connectedTo>

/** Loses the connection to a member, whom a proxy cannot reach either. Returns the effects of that conclusion. */
function lose(me: Observer, peer: string) {
  const probe = probeOf(me.at(0, { type: 'disconnected', peer, isGraceful: false }))
  me.at(0, { type: 'indirect-probe-result', peer, probe, isReachable: false })
  me.at(0, { type: 'indirect-probe-result', peer, probe, isReachable: false })
  return me.at(0, { type: 'probe-failed', peer, probe })
}

/** A node whose suspicions of these members were refuted. */
function wrongAbout(...peers: readonly string[]): Observer {
  const me = connectedTo('x', 'proxy', ...peers)
  for (const peer of peers) {
    lose(me, peer)
    me.receive(0, peer, 1)
    me.at(0, { type: 'connected', peer })
  }
  return me
}

const countProbes = (me: Observer) => me.effects.filter((one) => one.type === 'probe' && one.peer === 'x').length

test('after one mistake, a node still probes a neighbor that another member suspects', () => {
  const me = wrongAbout('a')
  me.at(0, suspectedBy('proxy', 'x'))
  expect(countProbes(me)).toBe(1)
})

describe('a node that was wrong repeatedly', () => {
  test('leaves a suspected neighbor to the pings of its connection, and still detects its death', () => {
    const me = wrongAbout('a', 'b')
    me.at(0, suspectedBy('proxy', 'x'))
    expect(countProbes(me)).toBe(0)
    expect(lose(me, 'x')).toContainEqual(expect.objectContaining({ type: 'suspect', peer: 'x' }))
    me.at(15_000, { type: 'tick' })
    expect(me.status('x')).toBe('gone')
  })

  test('postpones the probe that follows a refutation', () => {
    const me = wrongAbout('a')
    lose(me, 'x')
    me.receive(0, 'x', 1)
    me.at(29_000, { type: 'tick' })
    expect(countProbes(me)).toBe(1)
    me.at(30_000, { type: 'tick' })
    expect(countProbes(me)).toBe(2)
  })
})
