import { openDeployment } from '@muster/cloud-agent/deployments/open-deployment.ts'
import type { DeploymentRequest } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { BUNDLE, drawParties, machines, signOrder } from './signed-deployment.ts'

const parties = await drawParties()
const order = await signOrder(parties)

test('opens a deployment that the coordinator signed and sealed for this agent', async () => {
  const opened = await openDeployment(order, parties.recipient)
  expect(opened).toMatchObject({ revision: 1, cloud: 'here', isTerminating: false, bundle: BUNDLE })
  expect(opened.machines).toEqual([machines('head', 1), machines('worker', 2)])
})

const other = await signOrder(parties, { revision: 2, bundle: { ...BUNDLE, seed: 'B'.repeat(43) } })
const stranger = await signOrder(await drawParties(), { agent: parties.recipient.self })

test.each<[string, { readonly [K in keyof DeploymentRequest]?: string | number | undefined }, string]>([
  ['a revision higher than the signed one', { revision: 5 }, 'forged'],
  ['an altered definition document', { document: order.document.replace('"max":9', '"max":99') }, 'forged'],
  ['the contexts of another revision', { bundle: other.bundle }, 'forged'],
  ['a deployment without contexts', { bundle: undefined }, 'incomplete'],
  ['a deployment signed by someone else', { order: stranger.order }, 'bad-signature'],
  ['a definition signed by someone else', { definition: stranger.definition }, 'bad-signature'],
])('refuses %s', async (_, change, code) => {
  const changed = { ...order, ...change } as DeploymentRequest
  await expect(openDeployment(changed, parties.recipient)).rejects.toMatchObject({ code })
})

test('refuses a deployment that is for another agent or cluster, or that lacks a context', async () => {
  const foreign = await signOrder(parties, { agent: (await drawParties()).recipient.self })
  await expect(openDeployment(foreign, parties.recipient)).rejects.toMatchObject({ code: 'not-ours' })
  const mixed = await signOrder(parties, { bundle: { ...BUNDLE, cluster: 'clu_01jd0000000000000000000009' } })
  await expect(openDeployment(mixed, parties.recipient)).rejects.toMatchObject({ code: 'forged' })
  const partial = await signOrder(parties, { bundle: { ...BUNDLE, contexts: BUNDLE.contexts.slice(0, 1) } })
  await expect(openDeployment(partial, parties.recipient)).rejects.toMatchObject({ code: 'incomplete' })
})

test('terminating a cluster requires no contexts', async () => {
  const { bundle: _, ...ending } = await signOrder(parties, { isEnding: true })
  expect(await openDeployment(ending, parties.recipient)).toMatchObject({ isTerminating: true, bundle: undefined })
})
