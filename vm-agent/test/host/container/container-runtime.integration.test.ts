import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { Secret } from '@muster/protocol/secret.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createContainerRuntime } from '../../../src/host/container/container-runtime.ts'
import type { InstanceRuntime } from '../../../src/host/instance-runtime.ts'

const NAME = 'muster-aaaaaaabbbbccccccccc'
const STAMP = 'base/etc/muster-base-image'
const { signal } = new AbortController()

/** A machine with a base image and one stopped instance, whose disk has 10 GiB. */
function openMachine(diskGiB?: number) {
  const stateDir = mkdtempSync(join(tmpdir(), 'muster-containers-'))
  onTestFinished(() => rmSync(stateDir, { recursive: true }))
  const pathOf = (file: string) => join(stateDir, 'containers', file)
  const write = (file: string, text: string) => {
    mkdirSync(dirname(pathOf(file)), { recursive: true })
    writeFileSync(pathOf(file), text, { mode: 0o600 })
  }
  write(STAMP, '1000\n')
  write(
    `instances/${NAME}/instance.json`,
    JSON.stringify({ builtAt: 1000, diskGiB: 10, gpuCount: 0, hasOtherGpus: false }),
  )
  const limits = () => ({ cpus: undefined, memoryMiB: undefined, diskGiB, gpus: undefined })
  return { pathOf, write, runtime: createContainerRuntime({ stateDir, limits, clock: systemClock, log: silentLog }) }
}

test('an instance is listed once it is complete, and outdated by a new base image or disk size', async () => {
  const { runtime, write } = openMachine()
  write('instances/muster-aaaaaaabbbbddddddddd/disk.raw', '')
  expect(await runtime.list()).toEqual([{ name: NAME, isRunning: false, isOutdated: false }])
  write(STAMP, '2000\n')
  expect(await runtime.list()).toMatchObject([{ isOutdated: true }])
  expect(await openMachine(20).runtime.list()).toMatchObject([{ isOutdated: true }])
})

test('a name that leads out of the folder of instances deletes nothing', async () => {
  const { runtime, pathOf } = openMachine()
  await expect(runtime.delete('../base', signal)).rejects.toThrow('is not the name of an instance')
  expect(existsSync(pathOf(STAMP))).toBe(true)
})

test('the base image stays as long as an instance needs it', async () => {
  const { runtime, pathOf } = openMachine()
  await runtime.release(signal)
  expect(existsSync(pathOf(STAMP))).toBe(true)
})

test("the base image stays as long as a server's gateway or head needs it", async () => {
  const { runtime, pathOf, write } = openMachine()
  rmSync(pathOf('instances'), { recursive: true })
  write(`fixed/${NAME}/disk.raw`, '')
  await runtime.release(signal)
  expect(existsSync(pathOf(STAMP))).toBe(true)
})

describe('another instance and its disk stay as they are', () => {
  const OTHER = 'muster-aaaaaaabbbbeeeeeeeee'
  const LEFTOVER = 'muster-aaaaaaabbbbddddddddd'
  /** `prepare` reports before it installs or downloads anything, so this ends it after its cleanup. */
  const stopHere = () => {
    throw new Error('stopped')
  }
  const calls: Record<string, (runtime: InstanceRuntime) => Promise<unknown>> = {
    prepare: (runtime) => expect(runtime.prepare(stopHere, signal)).rejects.toThrow('stopped'),
    create: (runtime) =>
      expect(runtime.create({ name: OTHER, userData: new Secret('') }, signal)).rejects.toThrow('base image'),
    start: (runtime) => expect(runtime.start(OTHER, signal)).rejects.toThrow('does not exist'),
    stop: (runtime) => runtime.stop(LEFTOVER, signal),
    delete: (runtime) => runtime.delete(LEFTOVER, signal),
    console: (runtime) => runtime.console(OTHER),
    list: (runtime) => runtime.list(),
    release: (runtime) => runtime.release(signal),
  }

  test.each(Object.entries(calls))('after %s', async (method, call) => {
    const { runtime, pathOf, write } = openMachine()
    // Without a base image, `create` too ends after its cleanup.
    rmSync(pathOf(STAMP))
    const disks = [`instances/${NAME}/disk.raw`, `fixed/${LEFTOVER}/disk.raw`]
    for (const disk of [...disks, `instances/${LEFTOVER}/disk.raw`]) write(disk, 'data')
    await call(runtime)
    for (const disk of disks) expect(readFileSync(pathOf(disk), 'utf8')).toBe('data')
    expect(await runtime.list()).toMatchObject([{ name: NAME }])
    expect(existsSync(pathOf(`instances/${LEFTOVER}`))).toBe(!['prepare', 'create', 'delete'].includes(method))
  })
})
