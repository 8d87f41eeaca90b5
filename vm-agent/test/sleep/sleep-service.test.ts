import { encodeJson } from '@muster/protocol/encoding/json.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createSleepService } from '../../src/agent/sleep-service.ts'
import type { SleepDeps } from '../../src/sleep/sleep-handler.ts'
import { makeTree } from '../apply/tree-fixture.ts'

test("only the agent of a machine's own cloud may ask who uses it", async () => {
  const served = Promise.withResolvers<(bytes: Uint8Array, peer: string) => Promise<Uint8Array>>()
  const mesh = {
    phase: () => ({ phase: 'member' }),
    membership: () => ({ slot: { cloud: 'here' }, issuer: 'agent here' }),
    definition: () => ({ clouds: ['there', 'here'].map((name) => ({ name, agents: [{ peer: `agent ${name}` }] })) }),
  }
  const node = { programs: { serve: (_: string, handler: never) => served.resolve(handler) } }
  const membership = { session: () => ({ mesh, node }), onChange: () => () => undefined }
  const deps = {
    clock: createVirtualClock(),
    root: makeTree({ 'run/nologin': '' }),
    setup: () => undefined,
    isApplying: () => false,
  }
  const service = createSleepService(deps as unknown as SleepDeps, membership as never)
  await service.run({ signal: AbortSignal.abort(), ready: () => undefined })
  const handle = await served.promise
  // An empty request is malformed, which only the agent gets to learn.
  const codes = ['agent here', 'agent there', 'worker'].map((peer) =>
    handle(new Uint8Array(), peer).catch(({ code }) => code),
  )
  expect(await Promise.all(codes)).toEqual(['malformed', 'refused', 'refused'])
  expect(await handle(encodeJson({}), 'agent here')).toEqual(encodeJson({ isReady: false }))
})
