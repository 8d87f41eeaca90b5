import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { sampleDeployment } from '../../simulator/sample-deployment.ts'
import type { StateEvent } from '../../src/lifecycle/agent-state.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import { createAllowanceController } from '../../src/provisioning/allowance-controller.ts'
import { SAMPLE_CLUSTER, sampleMember, stateWith } from '../lifecycle/sample-record.ts'

/** Runs the controller for a guest without access, who has a head and a worker. */
function start({ isVoid = false, cluster = SAMPLE_CLUSTER } = {}) {
  const [clock, stop] = [createVirtualClock(), new AbortController()]
  const events: StateEvent[] = []
  const state = stateWith([sampleMember(1, { slot: { service: 'head' } }), sampleMember()])
  const services = [{ name: 'head', kind: 'singleton' } as const, { name: 'worker', kind: 'scalable' } as const]
  const deployment = sampleDeployment({ cluster, definition: { services, clouds: [] } })
  const limits = { ...DEFAULT_LIMITS, userOf: () => ({ account: 'eve', allowance: undefined, isGuest: true }) }
  const { service } = createAllowanceController({
    clock,
    changeNotifier: createNotifier(),
    reconciler: { state: () => state, dispatch: (event) => void events.push(event) },
    deployments: { all: () => new Map([[cluster, deployment]]) },
    catalogPoller: { flavors: () => [], latest: () => undefined },
    launchPolicy: { limits: () => limits },
    signedUsers: { isVoid: () => isVoid },
    events: { add: () => undefined },
  })
  const ended = service.run({ signal: stop.signal, ready: () => undefined })
  onTestFinished(async () => {
    stop.abort()
    await ended.catch(() => undefined)
  })
  return { clock, events }
}

test.each([
  ['at once if her access is revoked', {}, [true, true]],
  ['after an hour if the signer of the access list was removed', { isVoid: true }, [false, true]],
  ['never while its owner is unknown', { cluster: 'clu_other' }, [false, false]],
])("a guest's machine is ended %s", async (_, situation, expected) => {
  const { clock, events } = start(situation)
  const isEndedAfter = (minutes: number) => clock.advance(minutes * MINUTE_MS).then(() => events.length > 0)
  expect([await isEndedAfter(59), await isEndedAfter(2)]).toEqual(expected)
})

test("a guest's head runs until her workers have finished", async () => {
  const { clock, events } = start()
  await clock.advance(MINUTE_MS)
  const ended = events.flatMap((event) => (event.type === 'record' ? event.update.record : []))
  expect(new Set(ended)).toEqual(new Set([sampleMember().name]))
})
