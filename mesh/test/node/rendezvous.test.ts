import { describe, expect, test } from 'vitest'
import type { MemberStatus } from '../../src/membership/failure-detector/detector-state.ts'
import { demandOwnersToDial } from '../../src/node/rendezvous.ts'
import type { Role } from '../../src/trust/membership.ts'

const clouds = [
  { name: 'with', agents: [{ peer: 'agent', addresses: [] }] },
  { name: 'without', agents: [] },
]
const own = (role: Role, cloud: string) => ({ role, slot: { service: 'any', cloud, slot: 0, generation: 0 } })
const other = (peer: string, role: Role, status: MemberStatus = 'alive') => [peer, { role }, status] as const

describe("a worker's rendezvous set", () => {
  const others = [
    other('head', 'demand-owner'),
    other('proxy', 'fixed'),
    other('doubted', 'demand-owner', 'suspect'),
    other('dead', 'demand-owner', 'gone'),
    other('stopped', 'demand-owner', 'left'),
    ['stranger', undefined, 'alive'] as const,
  ]

  test('is the followers of its records, where no agent forwards them', () => {
    expect(demandOwnersToDial(own('worker', 'without'), { clouds }, others)).toEqual(['doubted', 'head'])
  })

  test.each([
    ['a worker of a cloud with agents', own('worker', 'with')],
    ['a member that everybody follows', own('fixed', 'without')],
    ['a worker of a cloud that is no more', own('worker', 'removed')],
    ['nobody yet', undefined],
  ])('is empty for %s', (_, one) => {
    expect(demandOwnersToDial(one, { clouds }, others)).toEqual([])
  })

  test('is small, and the same on every call', () => {
    const many = Array.from({ length: 9 }, (_, index) => other(`head-${index}`, 'demand-owner'))
    const expected = ['head-0', 'head-1', 'head-2', 'head-3']
    expect(demandOwnersToDial(own('worker', 'without'), { clouds }, many)).toEqual(expected)
    expect(demandOwnersToDial(own('worker', 'without'), { clouds }, many.toReversed())).toEqual(expected)
  })
})
