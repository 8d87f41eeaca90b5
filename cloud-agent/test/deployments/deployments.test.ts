import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openDeployments } from '@muster/cloud-agent/deployments/deployments.ts'
import { drainSettingOf } from '@muster/cloud-agent/deployments/removed-services.ts'
import { openJournal } from '@muster/cloud-agent/journal/journal.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createMemoryEntries } from '../scaling/memory-entries.ts'
import { CLUSTER, drawParties, SERVICES, signOrder } from './signed-deployment.ts'

test('keeps the newest deployment across restarts, never rolls back, and counts refusals', async () => {
  const parties = await drawParties()
  const folder = mkdtempSync(join(tmpdir(), 'muster-deployments-'))
  const path = join(folder, 'journal.db')
  let journal = openJournal(path)
  onTestFinished(() => {
    journal.close()
    rmSync(folder, { recursive: true, force: true })
  })
  const changes: string[] = []
  const open = () =>
    openDeployments({
      journal,
      recipient: parties.recipient,
      users: { whyAccessDenied: () => undefined },
      log: silentLog,
      onChange: (cluster) => changes.push(cluster),
    })
  const [first, second] = [await signOrder(parties), await signOrder(parties, { revision: 2 })]

  const deployments = await open()
  expect(await deployments.accept(second)).toBeUndefined()
  expect(await deployments.accept(first)).toBeUndefined()
  expect(await deployments.accept({ ...first, revision: 9 })).toMatchObject({ code: 'forged' })
  expect([deployments.all().get(CLUSTER)?.revision, deployments.rejectionCount(), changes]).toEqual([2, 1, [CLUSTER]])

  journal.close()
  journal = openJournal(path)
  const reopened = await open()
  expect(reopened.all().get(CLUSTER)).toMatchObject({ revision: 2, cloud: 'here' })
  reopened.forget(CLUSTER)
  expect((await open()).all().size).toBe(0)
})

test('ignores a stored deployment that was tampered with', async () => {
  const parties = await drawParties()
  const stored = { ...(await signOrder(parties)), document: '{}' }
  const deployments = await openDeployments({
    journal: {
      entryKeys: () => ['deployment x'],
      getEntry: () => stored,
      setEntry: () => undefined,
      deleteEntry: () => undefined,
    },
    recipient: parties.recipient,
    users: { whyAccessDenied: () => undefined },
    log: silentLog,
    onChange: () => undefined,
  })
  expect(deployments.all().size).toBe(0)
})

test('terminates a cluster at its end time without the coordinator, until it is redeployed', async () => {
  const parties = await drawParties()
  const changes: string[] = []
  const deployments = await openDeployments({
    journal: createMemoryEntries(),
    recipient: parties.recipient,
    users: { whyAccessDenied: () => undefined },
    log: silentLog,
    onChange: (cluster) => changes.push(cluster),
  })
  await deployments.accept(await signOrder(parties, { endsAt: '2026-01-31T12:00:00Z' }))
  const endingAt = (time: string) => {
    const ended = deployments.terminateExpired(Date.parse(time)).length
    return [ended, deployments.all().get(CLUSTER)?.isTerminating]
  }
  expect(endingAt('2026-01-31T11:59:59Z')).toEqual([0, false])
  expect(endingAt('2026-01-31T12:00:00Z')).toEqual([1, true])
  expect(endingAt('2026-01-31T12:00:10Z')).toEqual([0, true])
  expect(changes).toHaveLength(2)
  await deployments.accept(await signOrder(parties, { revision: 2, endsAt: '2026-02-28T12:00:00Z' }))
  expect(endingAt('2026-01-31T12:00:20Z')).toEqual([0, false])
})

test('machines of a removed service keep its drain timeout across later revisions and restarts', async () => {
  const parties = await drawParties()
  const deps = {
    ...{ journal: createMemoryEntries(), recipient: parties.recipient, users: { whyAccessDenied: () => undefined } },
    ...{ log: silentLog, onChange: () => undefined },
  }
  let deployments = await openDeployments(deps)
  const secondsAfter = async (revision: number, old?: { drainSeconds?: number }) => {
    const services = old === undefined ? SERVICES : [...SERVICES, { name: 'old', kind: 'scalable', ...old } as const]
    await deployments.accept(await signOrder(parties, { revision, services }))
    const deployment = deployments.all().get(CLUSTER)
    expect(deployment?.revision).toBe(revision)
    return deployment && drainSettingOf(deployment, 'old')?.drainSeconds
  }
  expect([await secondsAfter(1, { drainSeconds: 600 }), await secondsAfter(2)]).toEqual([600, 600])
  deployments = await openDeployments(deps)
  expect(await secondsAfter(3)).toBe(600)
  expect([await secondsAfter(4, {}), await secondsAfter(5)]).toEqual([undefined, undefined])
})
