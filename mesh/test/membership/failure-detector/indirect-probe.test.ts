import { describe, expect, test } from 'vitest'
import { connectedTo, observer, probeOf, suspectedBy } from './observer.ts'

describe('a requester of an indirect probe', () => {
  test('gets the result of a direct probe', () => {
    const me = connectedTo('x')
    const probe = probeOf(me.at(100, { type: 'indirect-probe-requested', requester: 'v', requestId: 7, peer: 'x' }))
    expect(me.at(200, { type: 'probe-succeeded', peer: 'x', probe })).toContainEqual({
      type: 'respond-indirect-probe',
      requester: 'v',
      requestId: 7,
      isReachable: true,
    })
  })

  test('gets it immediately if the direct probe has already failed, and counts as a confirmation', () => {
    const me = connectedTo('x', 'v')
    const probe = probeOf(me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false }))
    me.at(505, { type: 'probe-failed', peer: 'x', probe })
    expect(me.at(510, { type: 'indirect-probe-requested', requester: 'v', requestId: 7, peer: 'x' })).toEqual([
      { type: 'respond-indirect-probe', requester: 'v', requestId: 7, isReachable: false },
    ])
    const ended = me.at(600, { type: 'indirect-probe-result', peer: 'x', probe, isReachable: undefined })
    expect(ended).toContainEqual({ type: 'suspect', peer: 'x', about: { bootId: 1, sequence: 0 } })
  })

  test('gets it immediately from a node with a recent suspicion of its own', () => {
    const me = connectedTo('x', 'v')
    const probe = probeOf(me.at(500, { type: 'disconnected', peer: 'x', isGraceful: false }))
    me.at(600, { type: 'indirect-probe-result', peer: 'x', probe, isReachable: false })
    me.at(700, { type: 'probe-failed', peer: 'x', probe })
    expect(me.status('x')).toBe('suspect')
    const request = { type: 'indirect-probe-requested', requester: 'v', requestId: 7, peer: 'x' } as const
    expect(me.at(5_000, request)).toEqual([
      { type: 'respond-indirect-probe', requester: 'v', requestId: 7, isReachable: false },
    ])
    const tried = probeOf(me.at(15_700, { type: 'tick' }))
    expect(me.at(15_800, request)).toEqual([])
    const endpoints = me.at(15_900, { type: 'probe-succeeded', peer: 'x', probe: tried })
    expect(endpoints).toContainEqual({
      type: 'respond-indirect-probe',
      requester: 'v',
      requestId: 7,
      isReachable: true,
    })
    expect(me.status('x')).toBe('alive')
  })

  test('gets a response within the normal probe timeout even if the member is suspected, and the member is notified', () => {
    const me = observer()
    for (const peer of ['x', 'v', 'w']) me.receive(0, peer)
    me.at(1_000, suspectedBy('w', 'x'))
    const [probe] = me.at(1_500, { type: 'indirect-probe-requested', requester: 'v', requestId: 7, peer: 'x' })
    expect(probe).toMatchObject({ type: 'probe', timeoutMs: 1_500, suspected: { bootId: 1, sequence: 0 } })
  })

  test('also gets a response for an unknown member', () => {
    const me = observer()
    const probe = probeOf(me.at(100, { type: 'indirect-probe-requested', requester: 'v', requestId: 7, peer: 'x' }))
    expect(me.at(200, { type: 'probe-failed', peer: 'x', probe })).toEqual([
      { type: 'respond-indirect-probe', requester: 'v', requestId: 7, isReachable: false },
    ])
    expect(me.at(300, { type: 'probe-failed', peer: 'x', probe })).toEqual([])
  })
})
