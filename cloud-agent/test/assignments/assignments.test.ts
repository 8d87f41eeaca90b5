import { serviceAssignment } from '@muster/cloud-agent/assignments/assignment.ts'
import { createAssignments } from '@muster/cloud-agent/assignments/assignments.ts'
import { openContextNotices } from '@muster/cloud-agent/assignments/context-notices.ts'
import { openDeployment } from '@muster/cloud-agent/deployments/open-deployment.ts'
import type { Place } from '@muster/cloud-agent/places/place.ts'
import { clusterSecret } from '@muster/clusters/definition/secrets.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { AssignmentNews, type AssignmentRequest, type MoveAnswer } from '@muster/protocol/wire/assignments.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { beforeEach, expect, test } from 'vitest'
import { CLUSTER, drawParties, PARCEL, signOrder } from '../deployments/signed-deployment.ts'
import { samplePlace } from '../places/sample-place.ts'

const parties = await drawParties()
const deployment = await openDeployment(await signOrder(parties), parties.recipient)
const placeOf = (service: string, peer: string) => samplePlace({ slot: { service }, phase: 'joined', peer })

let places: ReadonlyMap<string, Place>
let drained: string[]
let moveAnswer: MoveAnswer | undefined
const evictions: unknown[] = []
const facts = new Map<string, unknown>()
const saveFact = (name: string, value: unknown) => void facts.set(name, value)
const removeFact = (name: string) => void facts.delete(name)
const clock = createVirtualClock()
const changed = createBell()
const notices = openContextNotices({ factOf: () => undefined, saveFact: () => undefined })
const create = () =>
  createAssignments({
    journal: { factOf: (name) => facts.get(name), factNames: () => [...facts.keys()], saveFact, removeFact },
    clock,
    changed,
    notices,
    ledger: () => ({ places }),
    deploymentOf: (cluster) => (cluster === CLUSTER ? deployment : undefined),
    onWord: () => undefined,
    onEviction: (_, eviction) => evictions.push(eviction),
    onMove: () => undefined,
    answerMover: () => moveAnswer,
    onDrained: ({ slot }) => drained.push(slot.service),
  })
let assignments: ReturnType<typeof create>
beforeEach(() => {
  setPlaces(placeOf('head', 'peer-1'), placeOf('worker', 'peer-2'))
  drained = []
  moveAnswer = undefined
  facts.clear()
  assignments = create()
})

function setPlaces(...all: readonly Place[]): void {
  places = new Map(all.map((place) => [place.name, place]))
  changed.ring()
}
const forever = new AbortController().signal
const send = (peer: string, request: Partial<AssignmentRequest>, signal = forever) => {
  const question = { context: 'none', isDrained: false, waitMs: 0, ...request }
  return assignments.answer(CLUSTER, new TextEncoder().encode(JSON.stringify(question)), peer, signal)
}
const ask = async (peer: string, request: Partial<AssignmentRequest> = {}) => {
  const assignment = decodeJson(AssignmentNews, await send(peer, request))
  if (assignment === undefined) throw new Error('the answer is no assignment')
  return assignment
}

test('each machine gets the context of its own service, with the secrets that it names', async () => {
  const [head, worker] = [await ask('peer-1'), await ask('peer-2')]
  expect([head.context?.name, worker.context?.name]).toEqual(['head', 'worker'])
  expect(worker.secrets).toEqual({ worker: clusterSecret(new Secret(PARCEL.seed), 'worker').reveal() })
  expect(worker.context).toEqual({ name: 'worker', version: 2, text: expect.stringContaining('cluster.secret') })
})

test('who holds no place gets nothing, also not with a wait', async () => {
  const refused = expect(ask('stranger')).rejects.toMatchObject({ code: 'refused' })
  await clock.advance(10_000)
  await refused
  await expect(assignments.answer(CLUSTER, new TextEncoder().encode('{}'), 'peer-1', forever)).rejects.toMatchObject({
    code: 'malformed',
  })
})

test('the answer for a machine that is gone ends with it', async () => {
  const { digest } = await ask('peer-1')
  const gone = new AbortController()
  const waiting = send('peer-1', { holding: digest, waitMs: 50_000 }, gone.signal)
  gone.abort(new Error('gone'))
  await expect(waiting).rejects.toThrow('gone')
  expect(clock.pending).toBe(0)
})

test('a machine that asks before it was written down is answered as soon as it is', async () => {
  const early = ask('peer-3')
  await clock.advance(1000)
  setPlaces(placeOf('worker', 'peer-3'))
  expect((await early).context?.name).toBe('worker')
})

test('an answer waits for something new: here, that the machine is to drain', async () => {
  const { digest: holding } = await ask('peer-2')
  let answer: AssignmentNews | undefined
  const waiting = ask('peer-2', { holding, context: 'configured', waitMs: 50_000 }).then((one) => {
    answer = one
  })
  await clock.advance(20_000)
  expect(answer).toBeUndefined()
  expect(assignments.wordOf(placeOf('worker', '').name)?.context).toEqual({
    name: 'worker',
    version: 2,
    state: 'configured',
  })
  setPlaces({ ...placeOf('worker', 'peer-2'), phase: 'draining' })
  await waiting
  expect(answer?.isDraining).toBe(true)
})

test('what a context has come to is known after a restart, until its machine is gone', async () => {
  const { digest: holding } = await ask('peer-2')
  const told = send('peer-2', { holding, context: 'configured' })
  await clock.advance(1)
  await told
  assignments = create()
  expect(assignments.wordOf(placeOf('worker', '').name)?.context?.state).toBe('configured')
  setPlaces(placeOf('head', 'peer-1'))
  await ask('peer-1')
  await ask('peer-1')
  expect([...facts.keys()].filter((name) => name.endsWith(placeOf('worker', '').name))).toEqual([])
})

test('a machine that its owner has drained is told like one that leaves, and works again when it is resumed', async () => {
  const { digest: working } = await ask('peer-2')
  setPlaces({ ...placeOf('worker', 'peer-2'), maintenance: 'draining' })
  const { digest: draining, isDraining } = await ask('peer-2', { holding: working })
  expect(isDraining).toBe(true)
  setPlaces(placeOf('worker', 'peer-2'))
  expect(await ask('peer-2', { holding: draining, isDrained: true })).toMatchObject({ digest: working })
  expect(drained).toEqual([])
})

test('a machine that was drained for its owner counts as drained at once when its end is wanted', async () => {
  const joined = placeOf('worker', 'peer-2')
  setPlaces({ ...joined, maintenance: 'draining' })
  const { digest: holding } = await ask('peer-2')
  const waiting = send('peer-2', { holding, isDrained: true, waitMs: 50_000 })
  await clock.advance(1)
  setPlaces({ ...joined, phase: 'draining' })
  await clock.advance(1)
  expect(drained).toEqual(['worker', 'worker'])
  await clock.advance(50_000)
  expect(await waiting).toHaveLength(0)
})

test('a machine is drained when it says so of the order to drain, not of an older one', async () => {
  const { digest: working } = await ask('peer-2')
  setPlaces({ ...placeOf('worker', 'peer-2'), phase: 'draining' })
  const { digest: draining } = await ask('peer-2', { holding: working, isDrained: true })
  expect(drained).toEqual([])
  const last = send('peer-2', { holding: draining, isDrained: true })
  await clock.advance(1)
  // There is nothing new for it.
  expect(await last).toHaveLength(0)
  expect(drained).toEqual(['worker'])
})

test('what a machine says about its end is passed on, and what it does not know is none', async () => {
  evictions.length = 0
  const endsAt = '2026-01-02T03:04:05.000Z'
  for (const eviction of [undefined, null, { from: 'EC2', endsAt }])
    await ask('peer-2', eviction === undefined ? {} : { eviction })
  expect(evictions).toEqual([undefined, null, { from: 'EC2', endsAt }])
})

test('what there is to say about a context reaches its machines, which have the same context as before', async () => {
  const id = 'ctx_1'
  const said = openContextNotices({ factOf: () => [{ id, version: 2, isWithdrawn: true }], saveFact: () => undefined })
  const named = deployment.parcel?.contexts.map((context) => ({ ...context, id })) ?? []
  const parcel = deployment.parcel && { ...deployment.parcel, contexts: named }
  const before = serviceAssignment({ ...deployment, parcel }, 'worker', notices).working
  const after = serviceAssignment({ ...deployment, parcel }, 'worker', said).working
  expect(after).toEqual({ ...before, digest: after.digest, notice: { isWithdrawn: true } })
  expect(after.digest).not.toBe(before.digest)
})

test('a worker hears each new answer to its wish to be moved once, and an older one none', async () => {
  const { digest: holding } = await ask('peer-2')
  moveAnswer = { state: 'accepted' }
  expect(await ask('peer-2', { holding, move: {}, moveAnswer: null })).toMatchObject({ digest: holding, moveAnswer })
  const older = send('peer-2', { holding, move: {}, waitMs: 50_000 })
  const waiting = ask('peer-2', { holding, move: {}, moveAnswer, waitMs: 50_000 })
  await clock.advance(1000)
  moveAnswer = { state: 'replacing' }
  changed.ring()
  expect((await waiting).moveAnswer).toEqual({ state: 'replacing' })
  await clock.advance(50_000)
  expect(await older).toHaveLength(0)
})
