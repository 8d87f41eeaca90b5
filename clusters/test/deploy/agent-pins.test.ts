import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { describe, expect, test } from 'vitest'
import {
  agentFingerprint,
  agentKeyOf,
  agentPins,
  findAgentChanges,
  isAgentAccepted,
  type SignedAgents,
} from '../../src/deploy/agent-pins.ts'
import { type DeploymentDraft, startDeployment } from '../../src/deploy/deploy-cluster.ts'

/** A deployment whose clouds have these agents, as "PEER SEALING-KEY". An empty text is a cloud without an agent. */
function deployed(clouds: Readonly<Record<string, string>>): SignedAgents {
  const all = Object.entries(clouds).map(([cloud, keys]) => ({
    cloud,
    peer: keys.split(' ')[0] ?? '',
    sealing: keys.split(' ')[1] ?? '',
  }))
  return {
    definition: {
      services: [],
      clouds: all.map(({ cloud, peer }) => ({ name: cloud, agents: peer === '' ? [] : [{ peer, addresses: [] }] })),
    },
    agents: all.filter(({ sealing }) => sealing !== '') as unknown as SignedAgents['agents'],
  }
}

const BEFORE = deployed({ north: 'n key', south: 's key' })
const changedClouds = (...args: Parameters<typeof findAgentChanges>) =>
  findAgentChanges(...args).map(({ cloud }) => cloud)

describe('which agents need consent before they get the secrets', () => {
  test.each(['other key', 's other'])(
    'one whose keys differ from the signed deployment, or else from the pin: %s',
    (south) => {
      const next = deployed({ north: 'n key', south })
      expect(changedClouds(next, BEFORE, agentPins(next))).toEqual(['south'])
      expect(changedClouds(next, undefined, agentPins(BEFORE))).toEqual(['south'])
      expect(changedClouds(BEFORE, BEFORE, agentPins(next))).toEqual([])
    },
  )

  test('one that appears in a cloud without an agent, or belongs to no cloud of the account', () => {
    expect(changedClouds(BEFORE, deployed({ north: 'n key', south: '' }), {})).toEqual(['south'])
    expect(changedClouds(deployed({ north: 'n key', south: 's' }), deployed({ north: 'n key' }), {})).toEqual(['south'])
  })

  test('not that of a newly added cloud, unless this client keeps no pins', () => {
    expect(changedClouds(BEFORE, deployed({ north: 'n key' }), {})).toEqual([])
    expect(changedClouds(BEFORE, undefined, {})).toEqual([])
    expect(changedClouds(BEFORE, undefined, undefined)).toEqual(['north', 'south'])
  })
})

test('each cloud is pinned to its own agent', () => {
  expect(changedClouds(BEFORE, undefined, agentPins(BEFORE))).toEqual([])
})

test("consent names the agent's fingerprint, or its cloud if an earlier agent is known", () => {
  const next = deployed({ south: 'other key' })
  const fingerprint = agentFingerprint({ peer: 'other', sealing: 'key' })
  const acceptance = (signed: SignedAgents | undefined) =>
    findAgentChanges(next, signed, undefined).flatMap((change) =>
      [fingerprint, 'south', 'north'].map((given) => isAgentAccepted(change, [given])),
    )
  expect(acceptance(BEFORE)).toEqual([true, true, false])
  expect(acceptance(undefined)).toEqual([true, false, false])
})

test('a second agent that is written into a cloud needs consent', () => {
  const clouds = BEFORE.definition.clouds.map((cloud) => ({
    ...cloud,
    agents: [...(cloud.agents ?? []), { peer: 'planted', addresses: [] }],
  }))
  expect(changedClouds({ ...BEFORE, definition: { services: [], clouds } }, BEFORE, {})).toEqual(['north', 'south'])
})

test('no deployment starts while an agent lacks consent', async () => {
  const agentChanges = findAgentChanges(deployed({ north: 'other key', south: 'another key' }), BEFORE, {})
  const draft = { ...BEFORE, agentChanges, plan: { problems: [], missing: [] } } as unknown as DeploymentDraft
  const approval = { contents: undefined, acceptedAgents: ['north'] }
  await expect(startDeployment({} as OwnerClient, draft, approval, { now: 0 })).rejects.toThrow(
    'south has a different cloud agent',
  )
})

test('the key that is shown for a cloud is the one that consent names', () => {
  const keys = { peer: 'n', sealing: 'key' }
  expect([agentKeyOf(keys), agentKeyOf({})]).toEqual([agentFingerprint(keys), undefined])
})
