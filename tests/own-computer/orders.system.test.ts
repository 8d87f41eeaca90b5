import { mkdirSync, readFileSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { vmDeps } from '@muster/cli/vm/vm-deps.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { createOrderHandler } from '@muster/local-vm/computer/handle-order.ts'
import { readRegistration } from '@muster/local-vm/computer/registration.ts'
import { openRemoteVms } from '@muster/local-vm/computer/remote-vms.ts'
import { removeVm } from '@muster/local-vm/vm/lifecycle.ts'
import { planVm } from '@muster/local-vm/vm/plan-vm.ts'
import { saveVm } from '@muster/local-vm/vm/vm-folder.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { signKeyring, withoutClient } from '@muster/protocol/orders/keyring.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import { type OwnedComputer, openComputer } from '@muster/protocol/orders/owned-computer.ts'
import { openMachine } from '@muster/protocol/orders/owned-machine.ts'
import { openSealed } from '@muster/protocol/orders/sealed.ts'
import { sealOrder } from '@muster/protocol/orders/send-order.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import type { MachineKeys } from '@muster/protocol/wire/accounts/keyring.ts'
import { UNKNOWN_CLIENT_RESPONSE } from '@muster/protocol/wire/machines/orders.ts'
import { type NewVm, SignedComputerReply, TICKET_TTL_MS, type VmSize } from '@muster/protocol/wire/orders/computers.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { readEnvironment } from '@muster/runtime/workstation/environment.ts'
import { createTerminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import { afterAll, afterEach, assert, beforeAll, describe, expect, test } from 'vitest'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { openTestClient } from '../owner.ts'
import { outputOf } from '../program.ts'
import { signUp } from '../running/account.ts'
import { until } from '../until.ts'
import { createHome, enterPin, pinOf, untilExited } from './registered-computer.ts'

const TEXT = '[cernvm]\norganisations=ALICE\n'
const PROPOSAL = { context: { name: 'desk', digest: digestText(TEXT) }, text: TEXT, isStrict: false }
const WAITING = { clock: systemClock, signal: new AbortController().signal }

function newVm(name: string, size: Partial<VmSize> = {}, folders: string[] = []): NewVm {
  return {
    action: 'create',
    name,
    proposal: PROPOSAL,
    size: { cpus: 1, memoryMiB: 512, diskGiB: 10, ...size },
    folders,
  }
}

const refusal = (reason: string) => ({ code: 'refused', details: { reason } })

let coordinator: CoordinatorHere
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
})
afterAll(() => coordinator.stop())

describe('a registered computer', { tags: ['qemu-system-x86_64', 'qemu-img', 'ssh'] }, () => {
  let home: Awaited<ReturnType<typeof createHome>>
  let owner: OwnerClient
  let keys: MachineKeys
  let computer: OwnedComputer
  let thesis: string
  beforeAll(async () => {
    owner = await openTestClient((await signUp(coordinator.url)).api)
    home = await createHome(coordinator.url)
    thesis = join(home.env.HOME, 'thesis')
    mkdirSync(thesis)
    const registered = await home.register(owner, '--cpus=2', '--memory=2G', '--disk=30', `--folder=${thesis}`)
    keys = registered.keys
    computer = registered.computer
  })
  afterEach(deleteAll)
  afterAll(() => home[Symbol.asyncDispose]())

  const listVms = async () => (await computer.list()).vms

  async function deleteAll(): Promise<void> {
    for (const { name } of await listVms()) await computer.change({ action: 'delete', name })
    await until('no VM', async () => (await listVms()).length === 0 || undefined)
  }

  /** Delivers any text, as the coordinator can. */
  async function deliver(body: string) {
    const { orders } = owner.api
    const { orderId } = await orders.send({ machines: [keys.machineId], body, delivery: 'now' })
    const response = await until(
      'a response',
      async () => (await orders.responses(orderId, { machine: keys.machineId })).responses[0],
    )
    return response.body === UNKNOWN_CLIENT_RESPONSE ? 'ignored' : await openReply(response.body)
  }

  async function openReply(body: string) {
    return readStatement('reply', SignedComputerReply, await openSealed(owner.party.identity, body)).value.reply
  }

  async function sealCreation(signer = owner, recipient = keys): Promise<string> {
    const { ticket } = await computer.list()
    return (await sealOrder(signer, [recipient], { type: 'change-vm', ticket, change: newVm('desk') })).body
  }

  function depsOf(clock = systemClock) {
    const stream = new PassThrough().resume()
    const terminal = createTerminal({ input: stream, output: stream, errors: stream }, { isJson: false, isQuiet: true })
    const environment = readEnvironment(home.env, { home: home.env.HOME, hostname: 'laptop' })
    return vmDeps({ ...WAITING, clock, environment, terminal, fetch, random: systemRandom, server: undefined })
  }

  test('ignores orders that are forged, altered or meant for another computer', async () => {
    const stranger = await openTestClient(owner.api)
    const impostor = {
      ...owner,
      party: { ...owner.party, signer: { ...stranger.party.signer, publicKey: owner.party.keys.signing } },
    }
    expect(await deliver(await sealCreation(stranger))).toBe('ignored')
    expect(await deliver(await sealCreation(impostor))).toBe('ignored')
    expect(await deliver((await sealCreation()).slice(0, -4))).toBe('ignored')
    expect(await deliver(await sealCreation(owner, { ...keys, machineId: `mch_${'0'.repeat(26)}` }))).toBe('ignored')
    expect(await listVms()).toEqual([])
  })

  test('refuses a repeated order', async () => {
    const order = await sealCreation()
    expect(await deliver(order)).toMatchObject({ vms: [{ name: 'desk' }] })
    await deleteAll()
    expect(await deliver(order)).toMatchObject({ code: 'ticket-stale' })
    expect(await listVms()).toEqual([])
  })

  test('refuses a repeated order to pair a VM', async () => {
    const { ticket } = await computer.list()
    const { body } = await sealOrder(owner, [keys], { type: 'pair-vm', ticket, name: 'none' })
    expect(await deliver(body)).toMatchObject({ code: 'not-found' })
    expect(await deliver(body)).toMatchObject({ code: 'ticket-stale' })
  })

  test.each(['now', 'monotonic'] as const)('refuses an order that is late by the clock "%s" alone', async (kind) => {
    let elapsedMs = 0
    const deps = depsOf({ ...systemClock, [kind]: () => elapsedMs })
    const registration = await readRegistration(deps)
    assert(registration !== undefined)
    const handle = await createOrderHandler(deps, registration, openRemoteVms(deps))
    const send = async (request: Parameters<typeof sealOrder>[2]) =>
      openReply(await handle((await sealOrder(owner, [keys], request)).body, registration.keyring))
    const startAfter = async (delayMs: number) => {
      const view = await send({ type: 'list-vms' })
      assert(view.type === 'vms')
      elapsedMs += delayMs
      return await send({ type: 'change-vm', ticket: view.ticket, change: { action: 'start', name: 'none' } })
    }
    expect(await startAfter(TICKET_TTL_MS)).toMatchObject({ code: 'not-found' })
    expect(await startAfter(TICKET_TTL_MS + 1)).toMatchObject({ code: 'ticket-stale' })
  })

  test('after kill -9, refuses earlier orders and removed clients, and resumes a setup only on request', async () => {
    const phone = await openTestClient(owner.api)
    await owner.admit(decodeLink(phone.link()))
    await phone.synchronize()
    expect(await openComputer(phone, keys, WAITING).list()).toMatchObject({ vms: [] })
    await owner.amend((keyring) => withoutClient(keyring, phone.party.keys.signing))
    expect(await deliver(await sealCreation(phone))).toBe('ignored')

    const [used, withheld] = [await sealCreation(), await sealCreation()]
    await deliver(used)
    const pid = home.listenerPid()
    const worker = Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'))
    process.kill(pid, 'SIGKILL')
    await untilExited(worker)
    expect(await outputOf(home.start('vm', 'register'))).toContain('2 CPUs, 2 GiB memory, 30 GiB disk')
    for (const order of [used, withheld]) expect(await deliver(order)).toMatchObject({ code: 'ticket-stale' })
    expect(await deliver(await sealCreation(phone))).toBe('ignored')
    expect(await listVms()).toMatchObject([{ problem: { message: 'The setup was interrupted' } }])
    expect((await computer.change({ action: 'start', name: 'desk' })).vms).toMatchObject([
      { progress: { action: 'create' } },
    ])
  })

  test('enforces its limits for all VMs together', async () => {
    await computer.change(newVm('first'))
    for (const size of [{ cpus: 2 }, { memoryMiB: 1537 }, { diskGiB: 21 }]) {
      await expect(computer.change(newVm('second', size))).rejects.toMatchObject(refusal('over-limit'))
    }
    const race = await Promise.allSettled(['a', 'b', 'c'].map((name) => computer.change(newVm(name))))
    expect(race.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
  })

  test('counts only the disk of a stopped VM, and checks again when it starts', async () => {
    await computer.change(newVm('first'))
    await computer.change({ action: 'stop', name: 'first' })
    await until('it to stop', async () => (await listVms()).find(({ progress }) => progress === undefined))
    await expect(computer.change(newVm('second', { diskGiB: 21 }))).rejects.toMatchObject(refusal('over-limit'))
    await computer.change(newVm('second', { memoryMiB: 2048 }))
    await expect(computer.change({ action: 'start', name: 'first' })).rejects.toMatchObject(refusal('over-limit'))
  })

  test('shares only the folders that were allowed on it', async () => {
    for (const folder of ['/etc', `${thesis}/..`, `${thesis}2`, 'thesis']) {
      await expect(computer.change(newVm('desk', {}, [folder]))).rejects.toMatchObject(refusal('folder-not-allowed'))
    }
    await computer.change(newVm('desk', {}, [thesis]))
    renameSync(thesis, `${thesis}.old`)
    symlinkSync('/etc', thesis)
    await expect(computer.change(newVm('linked', {}, [thesis]))).rejects.toMatchObject(refusal('folder-not-allowed'))
  })

  test('takes no image and no path from an order', async () => {
    const image = { image: '/etc/passwd' }
    const request = newVm('desk')
    await computer.change({ ...request, ...image, size: { ...request.size, ...image } })
    expect(await until('a step', async () => (await listVms())[0]?.progress?.steps[0])).toContain('debian-13')
    await expect(computer.change(newVm('../policy.json'))).rejects.toMatchObject({ code: 'unknown-client' })
  })

  test('lets no order reach the computer itself, or a VM from the command line', async () => {
    await expect(openMachine(owner, keys, WAITING).plan(PROPOSAL)).resolves.toMatchObject({ code: 'is-computer' })
    const { vm } = await planVm(depsOf(), { name: 'private', proposal: PROPOSAL })
    await saveVm(vm)
    expect(await computer.list()).toMatchObject({ vms: [], reservedNames: ['private'] })
    await expect(computer.change(newVm('private'))).rejects.toMatchObject(refusal('name-taken'))
    await expect(computer.change({ action: 'delete', name: 'private' })).rejects.toMatchObject(refusal('not-found'))
    await removeVm(depsOf(), vm)
  })

  test('does not trust a keyring that the coordinator has forged', async () => {
    const thief = await openTestClient(owner.api)
    const keyring = { ...thief.keyring(), version: owner.keyring().version + 1 }
    const statement = signKeyring(keyring, thief.party.signer)
    await coordinator.store.write((tx) =>
      tx.keyrings.insert({ ...keyring, statement, createdAt: 0, welcome: undefined }),
    )
    expect(await deliver(await sealCreation(thief))).toBe('ignored')
    expect(await readRegistration(depsOf())).toMatchObject({ keyringSeen: keyring.version, keyring: owner.keyring() })
  })
})

describe('muster vm register', { tags: ['qemu-system-x86_64', 'qemu-img', 'ssh'] }, () => {
  test('ends after three wrong PINs', async () => {
    const guesser = await openTestClient((await signUp(coordinator.url, 'mallory')).api)
    await using home = await createHome(coordinator.url)
    const program = home.start('vm', 'register')
    const pin = await pinOf(program)
    const wrong = pin.slice(0, -1) + (pin.endsWith('B') ? 'C' : 'B')
    for (let guess = 0; guess < 3; guess += 1)
      await expect(enterPin(guesser, wrong)).rejects.toMatchObject({ code: 'pin-wrong' })
    expect(await program.ended).toMatchObject({ code: 75, stderr: expect.stringContaining('revoked') })
    await expect(enterPin(guesser, pin)).rejects.toMatchObject({ code: 'pin-unknown' })
  })

  test('is undone from either side, which ends the background program', async () => {
    const owner = await openTestClient((await signUp(coordinator.url, 'bob')).api)
    await using home = await createHome(coordinator.url)
    const { keys } = await home.register(owner)
    await owner.api.machines.forget(keys.machineId)
    await untilExited(home.listenerPid())

    const { computer } = await home.register(owner)
    expect((await computer.list()).policy.folders).toEqual([])
    const pid = home.listenerPid()
    await outputOf(home.start('vm', 'unregister'))
    await untilExited(pid)
    expect((await owner.api.machines.list()).items).toEqual([])
  })
})
