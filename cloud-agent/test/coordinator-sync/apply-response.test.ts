import { silentLog } from '@muster/runtime/logging/log.ts'
import { expect, test } from 'vitest'
import { applyResponse } from '../../src/coordinator-sync/apply-response.ts'
import { openDeployments } from '../../src/deployments/deployments.ts'
import { EMPTY_STATE } from '../../src/lifecycle/agent-state.ts'
import type { InstanceRecord } from '../../src/lifecycle/instance-record.ts'
import { CLUSTER, drawParties, signOrder } from '../deployments/signed-deployment.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

test('an unsigned "ended" message deletes no machines, and a cluster without machines is forgotten', async () => {
  const parties = await drawParties()
  const entries = new Map<string, unknown>()
  const deployments = await openDeployments({
    journal: {
      entryKeys: () => [...entries.keys()],
      getEntry: (name) => entries.get(name),
      setEntry: (name, value) => void entries.set(name, value),
      deleteEntry: (name) => void entries.delete(name),
    },
    recipient: parties.recipient,
    users: { whyAccessDenied: () => undefined },
    log: silentLog,
    onChange: () => undefined,
  })
  let records: readonly InstanceRecord[] = [sampleRecord({ phase: 'joined' })]
  const state = () => ({ ...EMPTY_STATE, records: new Map(records.map((record) => [record.name, record])) })
  const targets = {
    deployments,
    reconciler: { state },
    events: { add: () => undefined },
    keyrings: { apply: () => undefined, prune: () => undefined, adopt: () => undefined },
    owner: { applyTransfer: () => false },
    signedUsers: undefined,
    deploymentRejections: new Map(),
    log: silentLog,
    now: () => 0,
  }
  const order = await signOrder(parties)
  expect(await applyResponse({ isEnabled: true, deployments: [order], ended: [] }, targets)).toBe(true)

  const ended = { isEnabled: true, deployments: [], ended: [CLUSTER] }
  expect(await applyResponse(ended, targets)).toBe(false)
  expect(deployments.all().get(CLUSTER)).toMatchObject({ revision: 1, isTerminating: false })
  records = []
  expect(await applyResponse(ended, targets)).toBe(true)
  expect([deployments.all().size, entries.size]).toEqual([0, 0])
})
