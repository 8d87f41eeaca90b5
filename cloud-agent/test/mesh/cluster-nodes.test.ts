import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createSimulatedHosts } from '@muster/mesh/simulator/hosts.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import type { Deployment } from '../../src/deployments/open-deployment.ts'
import { createClusterNodes } from '../../src/mesh/cluster-nodes.ts'
import { CLUSTER, drawParties, openOrder, signOrder } from '../deployments/signed-deployment.ts'

/** An agent in one deployed cluster. `nextError` resolves with the next error that it logs. */
async function startClusters(folder: string, stack: AsyncDisposableStack) {
  const parties = await drawParties()
  const deployment = await openOrder(await signOrder(parties), parties)
  const deployments = new Map<string, Deployment>([[CLUSTER, deployment]])
  const { seed } = parties
  const identity = createIdentity(seed)
  const clock = createVirtualClock()
  const random = createSeededRandom(1)
  const changeNotifier = createNotifier()
  const errors = new Set<(message: string) => void>()
  const log = {
    ...silentLog,
    error(_: object, text: string) {
      for (const receive of errors) receive(text)
    },
    child: () => log,
  }
  const opened: string[] = []
  const clusters = createClusterNodes({
    clock,
    random,
    log,
    identity,
    seed,
    coordinatorAddresses: () => [],
    folder,
    mayJoin: () => true,
    relays: () => [],
    openHost: async () => createSimulatedHosts(clock, random).start(identity.peer),
    deployments: () => deployments,
    changeNotifier,
    onOpen: ({ mesh }) => opened.push(mesh.cluster),
    onMeshChange: () => undefined,
  })
  const nextError = () => new Promise<string>((resolve) => errors.add(resolve))
  const begin = () => {
    const stop = new AbortController()
    const ready = Promise.withResolvers<void>()
    const ended = clusters.service.run({ signal: stop.signal, ready: ready.resolve })
    stack.defer(async () => {
      stop.abort()
      await ended
    })
    return ready.promise
  }
  return { clusters, deployments, changeNotifier, clock, opened, nextError, begin }
}

function temporaryFolder(stack: AsyncDisposableStack): string {
  const folder = mkdtempSync(join(tmpdir(), 'muster-clusters-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

test('a cluster whose mesh cannot be opened admits no one and reports why', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = temporaryFolder(stack)
  // A folder blocks the path of the issuer's journal file.
  mkdirSync(join(folder, 'mesh', CLUSTER, 'issuer-journal'), { recursive: true, mode: 0o700 })
  const { clusters, opened, begin } = await startClusters(folder, stack)
  await begin()
  expect([clusters.nodeOf(CLUSTER), opened]).toEqual([undefined, []])
  expect(clusters.problemOf(CLUSTER)).toContain('issuer-journal')
})

test("failing to delete a terminated cluster's files is retried and stops nothing else", async () => {
  await using stack = new AsyncDisposableStack()
  const folder = temporaryFolder(stack)
  const { clusters, deployments, changeNotifier, begin, nextError } = await startClusters(folder, stack)
  await begin()
  expect(clusters.nodeOf(CLUSTER)).toBeDefined()
  // Paths below a regular file cannot be accessed.
  rmSync(join(folder, 'mesh'), { recursive: true })
  writeFileSync(join(folder, 'mesh'), '')
  deployments.clear()
  const complaint = nextError()
  changeNotifier.notify()
  expect(await complaint).toContain("failed to delete the cluster's files")
  expect([clusters.nodeOf(CLUSTER), clusters.problemOf(CLUSTER)]).toEqual([
    undefined,
    expect.stringContaining('ENOTDIR'),
  ])
})

test('a cluster that is deployed again keeps its files, although their deletion was to be retried', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = temporaryFolder(stack)
  const { clusters, deployments, changeNotifier, begin, nextError } = await startClusters(folder, stack)
  await begin()
  rmSync(join(folder, 'mesh'), { recursive: true })
  writeFileSync(join(folder, 'mesh'), '')
  const deployed = [...deployments]
  deployments.clear()
  const complaint = nextError()
  changeNotifier.notify()
  await complaint

  rmSync(join(folder, 'mesh'))
  const kept = join(folder, 'mesh', CLUSTER, 'kept')
  mkdirSync(kept, { recursive: true, mode: 0o700 })
  for (const [cluster, deployment] of deployed) deployments.set(cluster, deployment)
  await expect
    .poll(() => {
      changeNotifier.notify()
      return clusters.nodeOf(CLUSTER)
    })
    .toBeDefined()
  expect(existsSync(kept)).toBe(true)
})
