import { newParty } from '@muster/protocol/test/orders/parties.ts'
import type { Parcel } from '@muster/protocol/wire/deployments.ts'
import { expect, test } from 'vitest'
import { openParcel, sealParcel } from '../../src/deploy/parcel.ts'

const PARCEL: Parcel = {
  cluster: 'clu_01jd0000000000000000000000',
  contexts: [{ reference: 'head@2', name: 'head', version: 2, text: '[amiconfig]\nplugins=cernvm\n' }],
  seed: 'A'.repeat(43),
}

test('a parcel is opened by each agent and each client of its owner, and by nobody else', async () => {
  const [agent, client, stranger] = [await newParty(1), await newParty(2), await newParty(3)]
  const sealed = await sealParcel(PARCEL, [agent.keys.sealing, client.keys.sealing, client.keys.sealing])
  expect(sealed).not.toContain('amiconfig')
  expect(await openParcel(agent.identity, sealed)).toEqual(PARCEL)
  expect(await openParcel(client.identity, sealed)).toEqual(PARCEL)
  await expect(openParcel(stranger.identity, sealed)).rejects.toMatchObject({ code: 'secrets-sealed' })
})

test('contexts that are too large together are refused before they are sent', async () => {
  const { keys } = await newParty(1)
  const contexts = [1, 2].map((version) => ({
    ...{ reference: `big@${version}`, name: 'big', version },
    text: 'x'.repeat(1_000_000),
  }))
  await expect(sealParcel({ ...PARCEL, contexts }, [keys.sealing])).rejects.toMatchObject({ code: 'too-large' })
})
