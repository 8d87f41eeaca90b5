import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { inNamespace } from '../rig/namespaces.ts'
import { until } from '../until.ts'
import { type BatchCluster, startBatchCluster } from './batch-cluster.ts'
import { gatewayOf, readBed } from './bed.ts'
import { instancesOf, lxc, runIn } from './machines.ts'

/* One stock machine that cannot get the VM agent at first. */

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: batch }
services: [{ name: box, type: fixed }]
clouds: [{ agent: cloud-a }]
`
const LONG = { timeoutMs: 600_000, everyMs: 2000 }
const IS_INSTALLED = 'test -e /usr/lib/muster/muster-agent && echo yes || echo no'

let batch: BatchCluster
beforeAll(async () => {
  batch = await startBatchCluster((line) => process.stdout.write(`${line}\n`))
})
afterAll(async () => {
  redirectAgentTo(undefined)
  await batch?.[Symbol.asyncDispose]()
})

test('a machine that cannot reach its cloud agent says why on its console and in the events', async () => {
  redirectAgentTo(1)
  await batch.muster('up', batch.file('batch.yaml', DEFINITION), '--yes', '--no-ssh', '--no-wait')
  await untilEvent(/box-0 +cannot install the VM agent: download from http:\S+ failed .*Next: allow this machine/)
  expect(await consoleOfBox()).toMatch(/muster-bootstrap: error: download from/)
})

test('another file is never run', async () => {
  const impostor = createServer((_request, response) => void response.end('#!/bin/sh\ntouch /ran\n'))
  onTestFinished(() => void impostor.close())
  await once(impostor.listen(0, readBed().control.address), 'listening')
  redirectAgentTo((impostor.address() as AddressInfo).port)
  await untilEvent(/cannot install the VM agent: the file from \S+ does not match SHA-256 \w+, and was not run/)
  expect(await onBox(`${IS_INSTALLED}; find / -maxdepth 1 -name ran`)).toBe('no')
})

test('the machine joins once the port works, even after a power cut and without curl', async () => {
  await onBox('rm /usr/bin/curl')
  const { cloud, instance = '' } = await box()
  await lxc(readBed(), ['restart', '--force', instance, '--project', cloud])
  redirectAgentTo(undefined)
  await until('the join', async () => (await box()).phase === 'joined' || undefined, LONG)
  expect([(await box()).instance, await onBox(IS_INSTALLED)]).toEqual([instance, 'yes'])
  await batch.muster('down', 'batch', '--yes', '--delete-data')
  expect(await instancesOf(readBed())).toEqual([])
})

/** Sends the machines' connections to the first cloud agent to another port, or ends that. */
function redirectAgentTo(port: number | undefined): void {
  const bed = readBed()
  const rule = port === undefined ? '' : `tcp dport 4002 dnat to ${bed.control.address}:${port};`
  const table = `table ip detour { chain prerouting { type nat hook prerouting priority -100; ${rule} }; }`
  inNamespace(gatewayOf(bed), 'nft -f -', `table ip detour\ndelete table ip detour\n${table}\n`)
}

async function untilEvent(pattern: RegExp): Promise<void> {
  const events = () => batch.musterJson('cluster', 'events', 'batch')
  try {
    await until(`the event ${pattern}`, async () => pattern.test(await events()) || undefined, LONG)
  } finally {
    process.stdout.write(await events())
  }
}

async function box() {
  const [machine] = await batch.machines('box')
  if (machine === undefined) throw new Error('there is no machine')
  return machine
}

async function onBox(command: string): Promise<string> {
  return (await runIn(readBed(), await box(), command)).trim()
}

function consoleOfBox(): Promise<string> {
  return batch.musterJson('machine', 'console', 'batch/box-0')
}
