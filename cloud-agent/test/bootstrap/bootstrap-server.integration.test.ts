import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createBootstrapServer, MAX_DOWNLOADS_PER_MACHINE } from '../../src/bootstrap/bootstrap-server.ts'
import type { VmAgentFiles } from '../../src/bootstrap/vm-agent-files.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const [LAUNCHING = '', OTHER = '', GONE = ''] = [0, 1, 2].map((slot) => sampleRecord({ slot: { slot } }).name)
const SHA256 = 'a'.repeat(64)

async function startServer() {
  const folder = mkdtempSync(join(tmpdir(), 'muster-bootstrap-'))
  const path = join(folder, 'agent')
  writeFileSync(path, 'agent')
  const files: VmAgentFiles = {
    current: [],
    stored: new Map([[SHA256, { path, bytes: 5, sha256: SHA256 }]]),
  }
  const errors: string[] = []
  const server = createBootstrapServer({
    clock: systemClock,
    log: silentLog,
    seed: new Uint8Array(32),
    files: async () => files,
    userOf: (name) => (name === GONE ? undefined : 'alice'),
    onError: (name) => errors.push(name),
  })
  const listener = createServer((socket) => server.serveHttp(socket, () => undefined)).listen(0, '127.0.0.1')
  await once(listener, 'listening')
  onTestFinished(() => {
    listener.close()
    rmSync(folder, { recursive: true })
  })
  const statusOf = async (target: string) => {
    const response = await fetch(`http://127.0.0.1:${(listener.address() as AddressInfo).port}${target}`)
    await response.arrayBuffer()
    return response.status
  }
  return { pathOf: server.pathOf, statusOf, errors }
}

test('only a launching machine can download the agent or report an error, at its own signed path', async () => {
  const { pathOf, statusOf, errors } = await startServer()
  const forged = pathOf(OTHER).replace(OTHER, LAUNCHING)
  for (const request of [`sha256/${SHA256}`, 'error/6f6f7073']) {
    const statuses = [pathOf(LAUNCHING), forged, pathOf(GONE)].map((path) => statusOf(`${path}/${request}`))
    expect(await Promise.all(statuses)).toEqual([200, 404, 404])
  }
  expect(errors).toEqual([LAUNCHING])
})

test("a machine cannot run up the owner's bill for traffic", async () => {
  const { pathOf, statusOf } = await startServer()
  const download = (name: string) => statusOf(`${pathOf(name)}/sha256/${SHA256}`)
  for (let count = 0; count < MAX_DOWNLOADS_PER_MACHINE; count += 1) await download(LAUNCHING)
  expect([await download(LAUNCHING), await download(OTHER)]).toEqual([429, 200])
})
