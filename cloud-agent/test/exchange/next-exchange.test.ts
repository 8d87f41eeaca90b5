import { type AgentNews, NOTHING_CONFIRMED, nextExchange } from '@muster/cloud-agent/exchange/next-exchange.ts'
import type { ClusterReport } from '@muster/protocol/wire/cloud-agents.ts'
import fc from 'fast-check'
import { expect, test } from 'vitest'

const NEWS: AgentNews = {
  report: { driver: 'process', program: 'p', addresses: [], trouble: [], machines: 0 },
  offer: { flavors: [], images: [], room: {}, maxUserDataBytes: 1 },
  clusters: [],
  events: [],
  holding: [],
  isEnabled: true,
}
const reportOf = (cluster: string, revision: number): ClusterReport => ({ cluster, revision, machines: [] })

test('tells all at first, then what has changed, and nothing while nothing has', () => {
  const news = { ...NEWS, clusters: [reportOf('a', 1), reportOf('b', 1)] }
  const first = nextExchange(news, NOTHING_CONFIRMED)
  expect(first).toMatchObject({ isNews: true, body: { offer: NEWS.offer, clusters: news.clusters } })
  const second = nextExchange(news, first.confirmed)
  expect([second.isNews, second.body.clusters, 'offer' in second.body]).toEqual([false, [], false])
  const changed = nextExchange({ ...news, clusters: [reportOf('a', 1), reportOf('b', 2)] }, second.confirmed)
  expect([changed.isNews, changed.body.clusters]).toEqual([true, [reportOf('b', 2)]])
  expect(nextExchange({ ...news, offer: undefined }, second.confirmed).isNews).toBe(false)
})

test('tells of large clusters one by one, since the coordinator takes no request without end', () => {
  const reason = 'x'.repeat(1000)
  const machine = { service: 'worker', generation: 1, phase: 'wanted', since: '', addresses: [], reason } as const
  const machines = Array.from({ length: 1200 }, (_, slot) => ({ ...machine, slot, addresses: [] }))
  const clusters = ['a', 'b', 'c'].map((cluster) => ({ cluster, revision: 1, machines }))
  const told: string[][] = []
  let next = nextExchange({ ...NEWS, clusters }, NOTHING_CONFIRMED)
  for (; next.isNews; next = nextExchange({ ...NEWS, clusters }, next.confirmed)) {
    told.push(next.body.clusters.map(({ cluster }) => cluster))
  }
  expect(told).toEqual([['a'], ['b'], ['c']])
})

test('who follows all answers knows the newest state, however often requests are lost', () => {
  const steps = fc.array(fc.record({ cluster: fc.constantFrom('a', 'b', 'c'), isLost: fc.boolean() }), {
    maxLength: 40,
  })
  fc.assert(
    fc.property(steps, (all) => {
      const told = new Map<string, ClusterReport>()
      const state = new Map<string, ClusterReport>()
      let confirmed = NOTHING_CONFIRMED
      const exchange = (isLost: boolean) => {
        const next = nextExchange({ ...NEWS, clusters: [...state.values()] }, confirmed)
        if (isLost) return
        for (const report of next.body.clusters) told.set(report.cluster, report)
        ;({ confirmed } = next)
      }
      for (const [index, { cluster, isLost }] of all.entries()) {
        state.set(cluster, reportOf(cluster, index + 1))
        exchange(isLost)
      }
      exchange(false)
      expect(told).toEqual(state)
    }),
  )
})
