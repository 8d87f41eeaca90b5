import { newParty } from '@muster/protocol/test/orders/parties.ts'
import type { ContextBundle } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { decodeClusterFile } from '../../src/definition/parse-definition.ts'
import { openBundle, packBundle, sealBundle } from '../../src/deploy/context-bundle.ts'

const BUNDLE: ContextBundle = {
  owner: 'A'.repeat(43),
  cluster: 'clu_01jd0000000000000000000000',
  contexts: [{ reference: 'head@2', name: 'head', version: 2, text: '[amiconfig]\nplugins=cernvm\n' }],
  seed: 'A'.repeat(43),
}

test("a context bundle can be opened only by its agents and the owner's clients", async () => {
  const [agent, client, stranger] = [await newParty(1), await newParty(2), await newParty(3)]
  const sealed = await sealBundle(BUNDLE, [agent.keys.sealing, client.keys.sealing, client.keys.sealing])
  expect(sealed).not.toContain('amiconfig')
  expect(await openBundle(agent.identity, sealed)).toEqual(BUNDLE)
  expect(await openBundle(client.identity, sealed)).toEqual(BUNDLE)
  await expect(openBundle(stranger.identity, sealed)).rejects.toMatchObject({ code: 'secrets-sealed' })
})

test('contexts whose combined size is too large are rejected before they are sent', async () => {
  const { keys } = await newParty(1)
  const contexts = [1, 2].map((version) => ({
    ...{ reference: `big@${version}`, name: 'big', version },
    text: 'x'.repeat(1_000_000),
  }))
  await expect(sealBundle({ ...BUNDLE, contexts }, [keys.sealing])).rejects.toMatchObject({ code: 'too-large' })
})

test("backups need the owner's secrets, which survive a rotation and which no context can use", async () => {
  const { cluster: definition = { services: [], clouds: [] } } = decodeClusterFile(`apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
clouds: [{ agent: a }]
services:
  - { name: head, type: fixed, context: head@2, volumes: [{ name: a, sizeGiB: 1, backup: { repository: "https://s3.test/b" } }] }
`)
  const secrets = { 'backup-access-key': 'a', 'backup-secret-key': 's', 'backup-password': 'p' }
  const random = { bytes: (length: number) => new Uint8Array(length) }
  // The previous bundle has the context, so nothing is fetched.
  const pack = (previous: ContextBundle) =>
    packBundle(
      { api: undefined },
      { definition, previous, hasNewSecrets: true, pins: {}, open: async () => '', random },
    )
  await expect(pack(BUNDLE)).rejects.toThrow('backup-access-key, backup-secret-key, backup-password')
  expect((await pack({ ...BUNDLE, secrets })).secrets).toEqual(secrets)
  const contexts = BUNDLE.contexts.map((one) => ({
    ...one,
    text: '#!/bin/sh\necho {{cluster.secret.backup-password}}\n',
  }))
  await expect(pack({ ...BUNDLE, secrets, contexts })).rejects.toThrow('only for backups')
})
