import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { NewVm } from '@muster/protocol/wire/orders/computers.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { openRemoteVms } from '../src/computer/remote-vms.ts'
import { hostOf } from '../src/vm/host.ts'
import { deleteVm } from '../src/vm/lifecycle.ts'
import type { VmPlan } from '../src/vm/plan-vm.ts'
import { runVm } from '../src/vm/run-vm.ts'
import { findUnusedImages } from '../src/vm/unused-images.ts'
import { listVms, vmFolderOf } from '../src/vm/vm-folder.ts'
import { createComputer } from './computer.ts'

test('deleting a VM leaves its shared folder and the other VMs', async () => {
  const { home, deps, addVm } = createComputer()
  writeFileSync(join(home, 'thesis'), 'text')
  await addVm('kept')
  expect(await deleteVm(deps, await addVm('old', { folders: [home] }))).toBe(true)
  expect((await listVms(deps)).map(({ record }) => record.name)).toEqual(['kept'])
  expect(readFileSync(join(home, 'thesis'), 'utf8')).toBe('text')
})

test.each(['..', '../images', 'lab/..', ''])('"%s" is not the name of a VM', (name) => {
  expect(() => vmFolderOf(createComputer().deps, name)).toThrow('not a valid VM name')
})

test("an image is unused only if Muster has downloaded it, and it is known that no VM's disk is based on it", async () => {
  const { home, deps, addVm } = createComputer()
  const { imagesFolder } = hostOf(deps)
  const [used, beingUsed, unused, downloading] = [
    'debian-12.qcow2',
    'ubuntu.qcow2',
    'debian-13.qcow2',
    'rocky.part',
  ].map((name) => `${'a'.repeat(32)}-${name}`)
  mkdirSync(imagesFolder, { recursive: true })
  for (const name of [used, beingUsed, unused, downloading, 'my-own.qcow2'])
    writeFileSync(join(imagesFolder, `${name}`), '')
  const { folder } = await addVm('lab')
  writeFileSync(join(folder, 'disk.qcow2'), `${'\0'.repeat(4096)}${used}`)
  writeFileSync(join(folder, 'other.qcow2.partial'), `${beingUsed}`)
  expect((await findUnusedImages(deps)).map(({ path }) => basename(path))).toEqual([unused])
  symlinkSync(join(home, 'unplugged'), join(folder, '../moved'))
  await expect(findUnusedImages(deps)).rejects.toThrow('ENOENT')
})

/** Installs programs that do nothing. */
function installQemu(home: string): void {
  mkdirSync(join(home, 'share'), { recursive: true })
  for (const name of ['qemu-system-x86_64', 'qemu-system-aarch64', 'share/edk2-aarch64-code.fd', 'qemu-img', 'ssh'])
    writeFileSync(join(home, name), '#!/bin/sh\n', { mode: 0o755 })
}

const FAILURE = new Error('the run has failed')

/** Starts a run of `lab` that fails when it would boot, or else when it needs the agent for a new VM. */
function failingRun({ home, deps }: ReturnType<typeof createComputer>, change = {}, beforeFailure = async () => {}) {
  installQemu(home)
  const emit: typeof deps.emit = ({ message }) => {
    if (message === 'Booting') throw FAILURE
  }
  const findProgram = () => beforeFailure().then(() => Promise.reject(FAILURE))
  const environment = { ...deps.environment, variables: { MUSTER_EMULATE: '1' } }
  const proposal = { context: { name: 'lab', digest: '' }, text: '#cloud-config\n', isStrict: false }
  const request = { name: 'lab', file: 'lab.context', hypervisor: 'qemu', cpus: 1, memoryMiB: 1, proposal } as const
  return runVm({ ...deps, environment, emit, findProgram }, { ...request, ...change })
}

test.each([
  ['new', []],
  ['booted', ['lab']],
  ['ready', ['lab']],
] as const)('a run that fails removes a VM only if it has never booted (%s)', async (stage, left) => {
  const computer = createComputer()
  await computer.addVm('lab', { stage })
  await expect(failingRun(computer)).rejects.toBe(FAILURE)
  expect((await listVms(computer.deps)).map(({ record }) => record.name)).toEqual(left)
})

test('a new VM that has booted before its run fails is kept', async () => {
  const computer = createComputer()
  const boot = async () => void (await computer.addVm('lab', { stage: 'booted' }))
  await expect(failingRun(computer, {}, boot)).rejects.toBe(FAILURE)
  expect(await listVms(computer.deps)).toHaveLength(1)
})

test("a run takes over no VM of another context, and shares no folder with the user's keys", async () => {
  const computer = createComputer()
  await computer.addVm('lab', { stage: 'booted' })
  await expect(failingRun(computer, { file: 'other.context' })).rejects.toThrow('already exists, with another context')
  await expect(failingRun(computer, { folders: [computer.home] })).rejects.toThrow('would give the VM your keys')
})

test.each([
  [{ account: { server: 'https://other.example' } }, 'the coordinator https://coordinator.example'],
  [{ account: undefined }, 'the coordinator https://coordinator.example'],
  [{ image: 'ubuntu' }, 'the image debian'],
  [{ hypervisor: 'virtualbox' }, 'qemu'],
  [{ diskGiB: 20 }, 'a disk of 10 GiB'],
])('a run with %j does not take over a VM with %s', async (change, difference) => {
  const [computer, server] = [createComputer(), 'https://coordinator.example']
  await computer.addVm('lab', { stage: 'booted', server })
  await expect(failingRun(computer, { account: { server }, ...change })).rejects.toThrow(`exists, with ${difference}`)
})

test('a run shows the folders that it will stop sharing, and changes nothing if it is declined', async () => {
  const computer = createComputer()
  const [kept, removed] = [join(computer.home, 'kept'), join(computer.home, 'removed')]
  mkdirSync(kept)
  const vm = await computer.addVm('lab', { stage: 'booted', folders: [kept, removed] })
  const confirm = ({ removedFolders }: VmPlan) => Promise.reject(removedFolders)
  await expect(failingRun(computer, { folders: [kept], confirm })).rejects.toEqual([removed])
  expect(await listVms(computer.deps)).toEqual([vm])
})

test.each([
  [new ApiError('not-found', 'no such machine'), true],
  [new ApiError('unreachable', 'no route'), false],
  [new CodedError('not-found', 'no such login'), false],
])('a VM is deleted after %s, and counts as forgotten by its coordinator: %s', async (error, isForgotten) => {
  const { deps, addVm } = createComputer()
  const vm = await addVm('lab', { server: 'https://coordinator.example', machineId: 'machine' })
  const openServer = () => Promise.reject(error)
  expect([await deleteVm({ ...deps, openServer }, vm), await listVms(deps)]).toEqual([isForgotten, []])
})

test('a deleted VM is powered off, and its coordinator forgets it', async () => {
  const { home, deps, addVm } = createComputer()
  installQemu(home)
  const vm = await addVm('lab', { server: 'https://coordinator.example', machineId: 'machine' })
  const monitor = createServer((socket) => {
    createInterface({ input: socket.on('error', () => undefined) }).on('line', (line) => {
      socket.write('{"return":{"status":"running"}}\n')
      if (line.includes('quit')) monitor.close()
    })
  })
  // The folder's path may be too long for a socket.
  const directory = openSync(vm.folder, 'r')
  onTestFinished(() => {
    monitor.close()
    closeSync(directory)
  })
  await once(monitor.listen(`/proc/self/fd/${directory}/monitor`), 'listening')
  const forgotten: string[] = []
  const api = { machines: { forget: async (id: string) => void forgotten.push(id) } } as unknown as ApiClient
  await deleteVm({ ...deps, clock: systemClock, openServer: async () => api }, vm)
  expect([monitor.listening, forgotten]).toEqual([false, ['machine']])
})

test('an order cannot boot a file of this computer', async () => {
  const { home, deps } = createComputer()
  installQemu(home)
  const vms = openRemoteVms({ ...deps, environment: { ...deps.environment, variables: { MUSTER_EMULATE: '1' } } })
  const size = { cpus: 1, memoryMiB: 1024, diskGiB: 10 }
  const proposal = { context: { name: 'lab', digest: '0'.repeat(64) }, text: '#cloud-config\n', isStrict: false }
  const order = { action: 'create', name: 'lab', size, folders: [], proposal, image: '/private.qcow2' }
  await vms.change(order as NewVm, { limits: size, folders: [] })
  await expect.poll(vms.isBusy, { interval: 5 }).toBe(false)
  expect((await vms.list())[0]?.problem?.message).toContain('Getting the image debian')
})
