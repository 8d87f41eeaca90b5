import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { DRAINING_FILE } from '@muster/contexts/plugins/batch-worker.ts'
import { expect, onTestFinished, test } from 'vitest'
import { DRAIN_PROGRAM } from '../../src/batch/command/drain.ts'
import { fillTree } from '../apply/tree-fixture.ts'
import { createCloud } from '../assignment/cloud-agents.ts'
import type { MachineOptions } from '../cluster/cluster-rig.ts'

const patient = { timeout: 30_000, interval: 10 }

/** An assigned worker whose drain program ends with this exit code. */
async function startWorker(exitCode: number, options?: MachineOptions) {
  const cloud = await createCloud(1)
  onTestFinished(() => cloud.close())
  const { root, cluster } = await cloud.machine('worker', options)
  const calls = join(root, 'calls')
  fillTree(root, {
    [DRAIN_PROGRAM]: { text: `#!/bin/sh\necho "$1" >>${calls}\n[ "$1" = resume ] || exit ${exitCode}\n`, mode: 0o755 },
  })
  await expect.poll(() => cluster.assignments.view(), patient).toBeDefined()
  const expectDrainCall = () => expect.poll(() => readFile(calls, 'utf8').catch(() => ''), patient).toContain('drain')
  /** Whether the worker reports that it has drained, after one more change of its assignment. */
  const reportsDrained = async () => {
    const received = () => cloud.agents[0]?.last()?.received
    await expect.poll(received, patient).toBe(cluster.assignments.current()?.digest)
    const before = received()
    cloud.assign({ secrets: { changed: String(before) } })
    await expect.poll(received, patient).not.toBe(before)
    return cloud.agents[0]?.last()?.isDrained
  }
  return { cloud, cluster, root, expectDrainCall, reportsDrained }
}

test('a worker takes jobs until it drains, and with a job is not reported as drained', async () => {
  const { cloud, root, expectDrainCall, reportsDrained } = await startWorker(1)
  expect([await reportsDrained(), existsSync(join(root, DRAINING_FILE))]).toEqual([false, false])
  cloud.assign({ isDraining: true })
  await expectDrainCall()
  expect(await reportsDrained()).toBe(false)
})

test('a worker is reported as drained only after its apply', async () => {
  const { cloud, cluster, expectDrainCall, reportsDrained } = await startWorker(0)
  await cluster.gate.during(async () => {
    cloud.assign({ isDraining: true })
    await expectDrainCall()
    expect(await reportsDrained()).toBe(false)
  })
  await expect.poll(() => cloud.agents[0]?.last()?.isDrained, patient).toBe(true)
})

test('a worker whose context has failed takes no jobs', async () => {
  const { cloud, expectDrainCall } = await startWorker(0)
  cloud.assign({ context: { name: 'broken', version: 1, text: 'nothing of use' } })
  await expectDrainCall()
})

test('a worker that is being evicted takes no jobs', async () => {
  const notice = Promise.withResolvers<{ from: 'EC2'; endsAt: undefined }>()
  const { expectDrainCall } = await startWorker(0, {
    evictions: { isSpot: async () => true, read: () => notice.promise },
  })
  notice.resolve({ from: 'EC2', endsAt: undefined })
  await expectDrainCall()
})

async function runRealMachine(kind: 'singleton' | 'scalable'): Promise<unknown> {
  const script = `ip link set lo up
    for folder in /etc /run /var/lib /usr/local/sbin; do mount -t tmpfs tmpfs $folder; done
    exec "$@"`
  const namespaces = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc']
  const entry = [process.execPath, join(import.meta.dirname, 'real-machine-entry.ts'), kind]
  const { stdout } = await promisify(execFile)('unshare', [...namespaces, 'sh', '-ec', script, 'sh', ...entry])
  return JSON.parse(stdout)
}

test('a real machine reports users and mounted volumes, drains after its last backup, and stays on for a job', {
  tags: ['root', 'namespaces', 'ip'],
}, async () => {
  expect(await runRealMachine('singleton')).toEqual({
    occupancy: 'login',
    released: [expect.stringContaining('vol-free')],
    calls: ['applied', 'sync --file-system /run/home', expect.stringMatching(/^systemd-run .*muster-backup home now$/)],
    isDrained: false,
    isPoweredOff: false,
  })
})

test('a process that a job has left behind does not keep a real worker in use', {
  tags: ['root', 'namespaces', 'ip'],
}, async () => {
  expect(await runRealMachine('scalable')).toEqual({ isDrained: true })
})
