import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { expect, test } from 'vitest'
import { recoverMachines } from '../../src/devices/recover-machines.ts'
import { createLaptop } from '../laptop.ts'

test('a recovery names the machines that do not trust this computer, also after a mistyped PIN', async () => {
  const { deps } = createLaptop()
  const client = {
    api: { machines: { list: async () => ({ items: [{ name: 'bench' }, { name: 'trusting' }] }) } },
    keysOf({ name }: { readonly name: string }) {
      if (name === 'bench') throw new OrderError('unknown-client', 'It has another list of devices')
    },
  } as unknown as OwnerClient
  const replies = ['mistyped', '']
  const terminal = { ...deps.terminal, prompt: async () => replies.shift() ?? '' }
  expect(await recoverMachines({ ...deps, terminal }, client)).toEqual([
    expect.stringContaining('not this one: bench.'),
  ])
  expect(replies).toEqual([])
})
