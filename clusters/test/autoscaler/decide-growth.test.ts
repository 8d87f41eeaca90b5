import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { DECIDE_AGAIN_MS, decideGrowth } from '../../src/autoscaler/decide-growth.ts'
import { decideLeaving } from '../../src/autoscaler/decide-leaving.ts'
import {
  type CloudSight,
  type ClusterSight,
  NO_MACHINES,
  type QueueSight,
  type ServiceInCloud,
} from '../../src/autoscaler/sight.ts'
import { sumOf } from '../../src/planning/spread-machines.ts'

const NOW = 1_000_000
const WORKER = { name: 'worker', min: 0, max: 100, slots: 4, idleMs: 300_000 }

function cloud(name: string, here: Partial<ServiceInCloud> = {}, rest: Partial<CloudSight> = {}): CloudSight {
  const { live = 0, coming = 0, drained = 0 } = here
  const services = new Map([['worker', { ...NO_MACHINES, allowed: live + coming + drained, ...here }]])
  return { name, isReady: true, weight: 1, room: 1000, services, ...rest }
}

function sight(queue: Partial<QueueSight>, clouds: readonly CloudSight[], service = WORKER): ClusterSight {
  return {
    now: NOW,
    services: [service],
    queues: new Map([['worker', { waiting: 0, free: 0, readAt: NOW, ...queue }]]),
    clouds,
  }
}

function ordersOf(clusterSight: ClusterSight): readonly string[] {
  return decideGrowth(clusterSight).orders.map(({ cloud: where, count }) => `${count} ${where}`)
}

describe('the growth of a cluster', () => {
  test('follows waiting jobs, less what is free and what is on its way', () => {
    expect(ordersOf(sight({ waiting: 30, free: 5 }, [cloud('cern', { live: 3, coming: 2 })]))).toEqual(['5 cern'])
    expect(ordersOf(sight({ waiting: 30, free: 5 }, [cloud('cern', { live: 3, coming: 7 })]))).toEqual([])
  })

  test('begins with machines that were about to leave, and with the cheapest', () => {
    const clouds = [cloud('dear', { draining: 3, price: 2 }), cloud('cheap', { draining: 1, price: 1 })]
    expect(ordersOf(sight({ waiting: 10 }, clouds))).toEqual(['1 cheap', '2 dear'])
  })

  test('is spread by weight, and goes on elsewhere where there is no room', () => {
    const waiting = { waiting: 40 }
    expect(ordersOf(sight(waiting, [cloud('a', {}, { weight: 4 }), cloud('b')]))).toEqual(['8 a', '2 b'])
    expect(ordersOf(sight(waiting, [cloud('a', {}, { room: 3 }), cloud('b', {}, { weight: 0 })]))).toEqual([
      '3 a',
      '7 b',
    ])
  })

  test('says why a cloud takes no more machines', () => {
    const clouds = [
      cloud('full', {}, { room: 0 }),
      cloud('new', {}, { isReady: false }),
      cloud('poor', { refusal: 'quota: no more instances' }),
    ]
    const { orders, reasons } = decideGrowth(sight({ waiting: 8 }, clouds))
    expect(orders).toEqual([])
    expect(reasons[0]?.obstacles).toEqual([
      'full: there is no room left',
      'new: its fixed services do not work yet',
      'poor: quota: no more instances',
    ])
  })

  test('needs fresh numbers; the least is kept without them', () => {
    const old = sight({ waiting: 100, readAt: NOW - 91_000 }, [cloud('a', { live: 1 })], { ...WORKER, min: 3 })
    expect(ordersOf(old)).toEqual(['2 a'])
    expect(decideGrowth(old).reasons[0]?.need).toBe('the queue does not answer; at least 3 shall run')
  })

  test('is limited, so that one wrong number does not fill a cloud', () => {
    const growth = decideGrowth(sight({ waiting: 1_000_000 }, [cloud('a')]))
    expect(growth.orders).toEqual([{ service: 'worker', cloud: 'a', count: 32 }])
    expect(growth.nextMs).toBe(DECIDE_AGAIN_MS)
    expect(growth.reasons[0]?.obstacles).toEqual([
      'worker may have at most 100 machines',
      '32 machines are started at a time; more follow',
    ])
  })

  test('never exceeds the bounds of service and clouds, whatever is seen', () => {
    const few = fc.nat(60)
    const cloudSight = fc
      .record({
        live: few,
        coming: few,
        draining: few,
        drained: few,
        more: few,
        room: few,
        weight: fc.nat(3),
        isReady: fc.boolean(),
      })
      .map(({ room, weight, isReady, more, ...here }) => {
        const allowed = here.live + here.coming + here.drained + more
        return { here: { ...here, allowed }, rest: { room, weight, isReady } }
      })
    const scene = fc.record({ waiting: fc.nat(5000), free: few, clouds: fc.array(cloudSight, { maxLength: 4 }) })
    fc.assert(
      fc.property(scene, ({ waiting, free, clouds }) => {
        const seen = clouds.map(({ here, rest }, index) => cloud(`cloud-${index}`, here, rest))
        const { orders } = decideGrowth(sight({ waiting, free }, seen))
        const allowed = sumOf(clouds.map(({ here }) => ({ count: here.allowed })))
        expect(orders.length === 0 || allowed + sumOf(orders) <= WORKER.max).toBe(true)
        for (const [index, { here, rest }] of clouds.entries()) {
          const added = sumOf(orders.filter((order) => order.cloud === `cloud-${index}`))
          expect(added).toBeLessThanOrEqual(rest.isReady ? here.draining + rest.room : 0)
        }
      }),
    )
  })
})

test('idle workers leave down to the least, and not all within a minute', () => {
  expect(decideLeaving({ live: 10, min: 3, idle: 10, leftLately: 0 })).toBe(7)
  expect(decideLeaving({ live: 100, min: 0, idle: 100, leftLately: 0 })).toBe(50)
  expect(decideLeaving({ live: 50, min: 0, idle: 50, leftLately: 50 })).toBe(0)
  expect(decideLeaving({ live: 2, min: 3, idle: 1, leftLately: 0 })).toBe(0)
})

test('a machine that its cloud holds back is not said to be on the way', () => {
  const needWith = (here: Partial<ServiceInCloud>) =>
    decideGrowth(sight({ waiting: 4 }, [cloud('cern', { coming: 1, ...here })])).reasons[0]?.need
  expect(needWith({})).toContain('1 machine is on the way')
  expect(needWith({ refusal: 'the cluster is paused' })).toContain('1 machine is wanted already')
})

test('what keeps a cluster from its max is named before the max', () => {
  const { reasons } = decideGrowth(
    sight({ waiting: 30 }, [cloud('cern', { live: 1 }, { room: 0 })], { ...WORKER, max: 4 }),
  )
  expect(reasons[0]?.obstacles).toEqual(['cern: there is no room left', 'worker may have at most 4 machines'])
})
