import { newParty } from '@muster/protocol/test/orders/parties.ts'
import type { ContextBundle } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { openBundle, sealBundle } from '../../src/deploy/context-bundle.ts'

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
