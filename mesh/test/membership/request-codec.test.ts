import { describe, expect, test } from 'vitest'
import { encodeCanonical } from '../../src/encoding/cbor.ts'
import { MAX_ADDRESSES } from '../../src/membership/dialing/dialing-state.ts'
import { MAX_EXCHANGED_PEERS, type MeshRequest, type MeshResponse } from '../../src/membership/member-messages.ts'
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  MAX_ADDRESS_BYTES,
  MAX_MEMBER_BYTES,
} from '../../src/membership/request-codec.ts'
import { identityOf } from '../trust/cluster.ts'

const PEER = identityOf(5).peer
const REQUESTS: readonly MeshRequest[] = [
  { type: 'probe', suspected: undefined },
  { type: 'probe', suspected: { bootId: 12, sequence: 3 } },
  { type: 'indirect-probe', peer: PEER },
  { type: 'peers' },
]
const RESPONSES: readonly MeshResponse[] = [
  { type: 'here' },
  { type: 'reach', isReachable: true },
  { type: 'peers', peers: [{ peer: PEER, addresses: ['/ip4/10.0.0.7/tcp/4000'] }] },
  { type: 'peers', peers: [] },
]

describe('requests and responses', () => {
  test.each(REQUESTS)('a request round-trips: $type', (request) => {
    expect(decodeRequest(encodeRequest(request))).toEqual(request)
  })

  test.each(RESPONSES)('a response round-trips: $type', (response) => {
    expect(decodeResponse(encodeResponse(response))).toEqual(response)
  })

  test("the largest response fits the protocol's limit", () => {
    const addresses = Array.from({ length: MAX_ADDRESSES }, () => '/'.repeat(MAX_ADDRESS_BYTES))
    const peers = Array.from({ length: MAX_EXCHANGED_PEERS }, () => ({ peer: PEER, addresses }))
    expect(encodeResponse({ type: 'peers', peers }).length).toBeLessThanOrEqual(MAX_MEMBER_BYTES)
  })

  test.each([
    ['another version', [2, 0, new Map()]],
    ['an unknown type', [1, 9, new Map()]],
    ['no array', 'x'],
    ['a body of another kind', [1, 1, 7]],
  ])('%s is refused', (_, value) => {
    expect(() => decodeRequest(encodeCanonical(value))).toThrow()
    expect(() => decodeResponse(encodeCanonical(value))).toThrow()
  })

  test('a peer list above the exchange limit is refused', () => {
    const peers = Array.from({ length: MAX_EXCHANGED_PEERS + 1 }, () => ({ peer: PEER, addresses: [] }))
    expect(() => encodeResponse({ type: 'peers', peers })).toThrow()
  })
})
