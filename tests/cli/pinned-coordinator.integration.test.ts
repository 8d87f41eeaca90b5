// @module-tag slow

import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from 'node:tls'
import { pinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import type { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { outputOf, type RunningProgram, runMuster, startMuster } from '../program.ts'
import { freePort } from '../running/free-port.ts'

const GET = { method: 'GET', headers: {} }

let folder: string
let port: number
let coordinator: RunningProgram
let owner: Bootstrapped

async function bootstrap(name: string, gateway: string, login: string): Promise<Bootstrapped> {
  const config = join(folder, `${name}.ini`)
  const settings = `listen = 127.0.0.1:0\ntls-listen = 127.0.0.1:${port}\npublic-url = https://127.0.0.1:${port}\nmesh-listen = /ip4/127.0.0.1/tcp/0`
  await writeFile(config, `${settings}\ndata = ${join(folder, name)}\n`)
  const args = ['bootstrap', '--config', config, '--gateway', gateway, '--login', login]
  return JSON.parse(await outputOf(startMuster('muster-coordinator', args)))
}

const muster = (args: readonly string[], stdin = '') =>
  runMuster('muster', args, { env: { XDG_CONFIG_HOME: join(folder, 'laptop') }, stdin })

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'muster-pinned-'))
  port = await freePort()
  owner = await bootstrap('first', 'gw0123456789', 'Ada Lovelace')
  coordinator = startMuster('muster-coordinator', ['serve', '--config', join(folder, 'first.ini')])
  await Promise.race([once(coordinator.child.stdout ?? coordinator.child, 'data'), outputOf(coordinator)])
})
afterAll(async () => {
  await coordinator.stop()
  await rm(folder, { recursive: true, force: true })
})

test('the CLI and a cloud agent use the pinned URL that bootstrap prints', async () => {
  expect((await muster(['login', '--server', owner.url, '--token-stdin'], owner.token)).stdout).toContain(
    'ada-lovelace',
  )
  const { token } = JSON.parse((await muster(['cloud', 'add', 'lab', '--json'])).stdout)
  const enroll = ['enroll', '--coordinator', owner.url, '--state', join(folder, 'agent')]
  expect(await outputOf(startMuster('muster-cloud-agent', enroll, { stdin: token }))).toContain('is now enrolled')
})

test('a server with another key receives nothing', async () => {
  const { key, cert } = createSelfSignedCertificate('muster-coordinator')
  const received: Promise<Buffer[]>[] = []
  const impostor = createServer({ key: key.reveal(), cert }, (socket) => {
    const chunks: Buffer[] = []
    socket.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', () => undefined)
    received.push(new Promise((resolve) => socket.on('close', () => resolve(chunks))))
  })
  const impostorPort = await freePort()
  await once(impostor.listen(impostorPort, '127.0.0.1'), 'listening')
  onTestFinished(() => void impostor.close())
  const url = pinnedUrl(`https://127.0.0.1:${impostorPort}`, owner.pin)
  const { code, stderr } = await muster(['login', '--server', url, '--token-stdin'], owner.token)
  expect(code).not.toBe(0)
  expect(stderr).toContain('does not match the pin')
  expect((await Promise.all(received)).flat()).toEqual([])
})

test('a pooled connection serves neither another pin nor a URL without one', async () => {
  const fetch = createFetch()
  const origin = `https://127.0.0.1:${port}`
  for (const _ of [1, 2]) {
    const { status, body } = await fetch(`${owner.url}/livez`, GET)
    const reader = body?.getReader()
    while ((await reader?.read())?.done === false);
    expect(status).toBe(200)
  }
  await expect(fetch(`${origin}/livez`, GET)).rejects.toMatchObject({ code: 'DEPTH_ZERO_SELF_SIGNED_CERT' })
  await expect(fetch(`${pinnedUrl(origin, 'A'.repeat(43))}/livez`, GET)).rejects.toThrow('does not match the pin')
  expect((await fetch(`${owner.url}/livez`, GET)).status).toBe(200)
})

test('bootstrap replaces only the token, and a new coordinator of the gateway has the same account ID', async () => {
  const again = await bootstrap('first', 'gw0123456789', 'other')
  expect({ ...again, token: owner.token }).toEqual(owner)
  const statusWith = async ({ token }: Bootstrapped) =>
    (await createFetch()(`${owner.url}/api/v2/clouds`, { ...GET, headers: { authorization: `Bearer ${token}` } }))
      .status
  expect([await statusWith(owner), await statusWith(again)]).toEqual([401, 200])
  const rebuilt = await bootstrap('second', 'gw0123456789', '1')
  expect(rebuilt).toMatchObject({ accountId: owner.accountId, login: 'owner' })
  expect(rebuilt.pin).not.toBe(owner.pin)
})

test('a connection that never completes its handshake does not block shutdown', async () => {
  const silent = connect(port, '127.0.0.1').on('error', () => undefined)
  await once(silent, 'connect')
  expect(await coordinator.stop()).toMatchObject({ code: 0 })
})
