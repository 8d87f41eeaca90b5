import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { generateParty, openParty } from '@muster/protocol/orders/party.ts'
import { openSealed, sealFor } from '@muster/protocol/orders/sealed.ts'
import { readStatement, signStatement } from '@muster/protocol/orders/statement.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { type AnyOrder, type NewVm, SignedComputerReply } from '@muster/protocol/wire/machines/computers.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { describe, expect, test } from 'vitest'
import { createOrderHandler } from '../src/computer/handle-order.ts'
import { computerPath, POLICY_FILE, type Registration } from '../src/computer/registration.ts'
import { openRemoteVms } from '../src/computer/remote-vms.ts'
import { createComputer } from './computer.ts'

const ACCOUNT = `acc_${'1'.repeat(26)}`
const MACHINE = `mch_${'1'.repeat(26)}`
const LIMITS = { cpus: 2, memoryMiB: 2048, diskGiB: 20 }
const random = createSeededRandom(1)
const secrets = await generateParty(random)
const [computer, owner, stranger] = [
  await openParty(secrets),
  await openParty(await generateParty(random)),
  await openParty(await generateParty(random)),
]

async function startComputer(isRegistered = true) {
  const { deps, clock, addVm } = createComputer()
  if (isRegistered) await writePrivateFile(computerPath(deps, POLICY_FILE), { limits: LIMITS, folders: [] })
  const handle = await createOrderHandler(
    deps,
    { machineId: MACHINE, party: secrets } as Registration,
    openRemoteVms(deps),
  )
  const send = async (request: AnyOrder['request'], change = {}, by = owner) => {
    const order = { accountId: ACCOUNT, machines: [MACHINE], nonce: 'A'.repeat(22), request, ...change }
    const body = await sealFor([computer.keys.sealing], signStatement('order', order, by.signer))
    const sealed = await handle(body, { accountId: ACCOUNT, clients: [owner.keys] } as Keyring)
    return readStatement('reply', SignedComputerReply, await openSealed(owner.identity, sealed)).value.reply
  }
  const newTicket = async () => {
    const reply = await send({ type: 'list-vms' })
    return reply.type === 'vms' ? reply.ticket : ''
  }
  return { clock, addVm, send, newTicket }
}

test("an order counts only if it is the owner's, for this computer, and the computer is still registered", async () => {
  const { send } = await startComputer()
  const list = { type: 'list-vms' } as const
  expect(await send(list)).toMatchObject({ type: 'vms' })
  await expect(send(list, {}, stranger)).rejects.toMatchObject({ code: 'forged' })
  for (const change of [{ accountId: ACCOUNT.replace(/1$/, '2') }, { machines: [MACHINE.replace(/1$/, '2')] }])
    await expect(send(list, change)).rejects.toMatchObject({ code: 'forged' })
  expect(await (await startComputer(false)).send(list)).toMatchObject({ code: 'unregistered' })
})

test.each([
  { type: 'change-vm', change: { action: 'delete', name: 'by-hand' } },
  { type: 'pair-vm', name: 'by-hand' },
] as const)('$type needs a fresh ticket, and reaches no VM that was created by hand', async (request) => {
  const { clock, addVm, send, newTicket } = await startComputer()
  await addVm('by-hand')
  const [ticket, late] = [await newTicket(), await newTicket()]
  expect(await send({ ...request, ticket })).toMatchObject({ code: 'not-found' })
  expect(await send({ ...request, ticket })).toMatchObject({ code: 'ticket-stale' })
  await clock.advance(HOUR_MS)
  expect(await send({ ...request, ticket: late })).toMatchObject({ code: 'ticket-stale' })
})

describe('a new VM', () => {
  const request = (change: Partial<NewVm>) =>
    ({
      action: 'create',
      name: 'lab',
      size: LIMITS,
      folders: [],
      proposal: { context: { name: 'lab' } },
      ...change,
    }) as NewVm

  test('shares only an allowed folder, and no link that has taken its place', async () => {
    const { home, deps } = createComputer()
    const [allowed, link] = [join(home, 'allowed'), join(home, 'link')]
    mkdirSync(allowed)
    symlinkSync(home, link)
    const create = (folder: string) =>
      openRemoteVms(deps).change(request({ folders: [folder], size: { ...LIMITS, cpus: 99 } }), {
        limits: LIMITS,
        folders: [allowed, link],
      })
    for (const folder of [home, link])
      await expect(create(folder)).rejects.toMatchObject({ code: 'folder-not-allowed' })
    await expect(create(allowed)).rejects.toMatchObject({ code: 'over-limit' })
  })

  test.each(['cpus', 'memoryMiB', 'diskGiB'] as const)('gets no more %s than the limit', async (key) => {
    const creation = openRemoteVms(createComputer().deps).change(
      request({ size: { ...LIMITS, [key]: LIMITS[key] + 1 } }),
      { limits: LIMITS, folders: [] },
    )
    await expect(creation).rejects.toMatchObject({ code: 'over-limit' })
  })

  test('does not take the name of an existing one', async () => {
    const { deps, addVm } = createComputer()
    await addVm('lab')
    await expect(openRemoteVms(deps).change(request({}), { limits: LIMITS, folders: [] })).rejects.toMatchObject({
      code: 'name-taken',
    })
  })
})
