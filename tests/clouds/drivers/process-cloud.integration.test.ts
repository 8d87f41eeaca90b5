import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { createProcessCloud } from '@muster/clouds/drivers/process/process-cloud.ts'
import { isRunning, type ProcessIdentity } from '@muster/runtime/process/process-identity.ts'
import { startAgent } from '@muster/runtime/process/simulated-machine.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { PROJECT_ROOT } from '../../program.ts'
import { until } from '../../until.ts'
import { addForeignResources, type SharedFolder } from '../fakes/process-folder.ts'
import { describeCloud } from './conformance.ts'
import { newOrder } from './instance-steps.ts'
import { newVolume, volumeSteps } from './volume-conformance.ts'

const sharedFolders = new Set<SharedFolder>()
afterEach(() => {
  for (const shared of sharedFolders) shared.check()
})

describeCloud('local processes', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-process-cloud-'))
  const settings = { folder, agentProgram: join(PROJECT_ROOT, 'bin/muster-agent'), maxInstances: undefined }
  const shared = addForeignResources(folder)
  sharedFolders.add(shared)
  let cloud = createProcessCloud(settings, systemClock)
  // The limit can change while machines exist.
  const current: Cloud = new Proxy(cloud, { get: (_, key) => Reflect.get(cloud, key) })
  const processOf = (id: string) =>
    (JSON.parse(readFileSync(join(folder, id, 'instance.json'), 'utf8')) as { process: ProcessIdentity }).process
  return {
    cloud: current,
    bootOf: async (id) => processOf(id),
    interruptions: { 'a power-off': async (id) => process.kill(processOf(id).pid, 'SIGKILL') },
    flavor: 'process',
    image: 'this-computer',
    userDataOf: async (id) => readFileSync(join(folder, id, 'root/var/lib/cloud/instance/user-data.txt'), 'utf8'),
    leftovers: async () => shared.ownEntries(),
    volumes: {
      leftovers: async () => shared.ownEntries('volumes'),
      files: {
        write: async (id, { path = '' }, text) => writeFileSync(join(folder, id, 'root', path, 'file'), text),
        read: async (id, { path = '' }) => readFileSync(join(folder, id, 'root', path, 'file'), 'utf8'),
      },
    },
    async limitInstances(maxInstances) {
      cloud = createProcessCloud({ ...settings, maxInstances }, systemClock)
    },
    withWrongCredentials: undefined,
    async close() {
      sharedFolders.delete(shared)
      rmSync(folder, { recursive: true, force: true })
    },
  }
})

const { signal } = new AbortController()

/** Creates a temporary folder with a fake machine program, which records that it started and then sleeps. */
function playedMachine() {
  const folder = mkdtempSync(join(tmpdir(), 'muster-played-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const program = join(folder, 'program')
  writeFileSync(program, '#!/bin/sh\n: > begun\nexec sleep 60\n', { mode: 0o700 })
  return { folder, program }
}

test('a repeated create request does not start the machine again, and a deletion ends its process', async () => {
  const { folder, program } = playedMachine()
  const settings = { folder: join(folder, 'machines'), agentProgram: program, maxInstances: undefined }
  const shared = addForeignResources(settings.folder)
  const cloud = createProcessCloud(settings, systemClock)
  const order = newOrder({ flavor: 'process', image: 'this-computer' })
  const id = await cloud.create(order, signal)
  const record = () => readFileSync(join(settings.folder, id, 'instance.json'), 'utf8')
  const first = record()
  expect(await cloud.create(order, signal)).toBe(id)
  expect(record()).toBe(first)
  await cloud.delete(`../machines/${id}`, signal)
  const { process: identity } = JSON.parse(first) as { process: ProcessIdentity }
  expect(await isRunning(identity)).toBe(true)
  for (const name of [id, 'notes', 'volumes']) await cloud.delete(name, signal)
  expect(await isRunning(identity)).toBe(false)
  shared.check()
})

test('a volume shows where it is attached, outlives that machine, and is found by no other path', async () => {
  const { folder, program } = playedMachine()
  const cloud = createProcessCloud(
    { folder: join(folder, 'machines'), agentProgram: program, maxInstances: undefined },
    systemClock,
  )
  const kind = { flavor: 'process', image: 'this-computer' }
  const steps = volumeSteps({ cloud, ...kind }, signal)
  const machine = await cloud.create(newOrder(kind), signal)
  try {
    const { id, attachments } = await steps.create(newVolume(kind))
    expect(attachments).toEqual([])
    await cloud.volumes.attach(id, machine, signal)
    expect(await cloud.volumes.get(id, signal)).toMatchObject({ attachments: [{ instance: machine }] })
    await cloud.delete(machine, signal)
    expect(await cloud.volumes.get(id, signal)).toMatchObject({ state: 'ready', attachments: [] })
    expect(await cloud.volumes.get(`../volumes/${id}`, signal)).toBeUndefined()
  } finally {
    await cloud.delete(machine, signal)
  }
})

test('a machine starts only after its process identity is saved', async () => {
  const { folder, program } = playedMachine()
  let known: ProcessIdentity | undefined
  const keep = async (process: ProcessIdentity) => {
    known = process
    throw new Error('the disk is full')
  }
  await expect(startAgent(program, { folder, address: '127.0.0.1', saveProcess: keep })).rejects.toThrow(
    'the disk is full',
  )
  await until('its end', async () => (known !== undefined && (await isRunning(known)) ? undefined : true))
  expect(known).toBeDefined()
  expect(existsSync(join(folder, 'begun'))).toBe(false)
})

test('a missing agent program is reported before any machine is requested', async () => {
  const settings = { folder: tmpdir(), agentProgram: '/nowhere/muster-agent', maxInstances: undefined }
  await expect(createProcessCloud(settings, systemClock).catalog(signal)).rejects.toMatchObject({
    code: 'invalid',
    hint: expect.stringContaining('agent_program'),
  })
})
