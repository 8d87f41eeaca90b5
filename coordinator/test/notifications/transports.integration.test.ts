import { execFileSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { promisify } from 'node:util'
import { Secret } from '@muster/protocol/secret.ts'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { Webhook } from 'standardwebhooks'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { SmtpConfig } from '../../src/notifications/config.ts'
import { sendMail } from '../../src/notifications/mail.ts'
import { testContent } from '../../src/notifications/message.ts'
import { createSigningSecret, postWebhook } from '../../src/notifications/webhook.ts'
import { findUrlProblem, publicLookup, type Resolve } from '../../src/notifications/webhook-target.ts'
import { examineMail } from '../../src/operator/examine-mail.ts'
import { testFolder } from '../child.ts'
import { startMailServer } from './mail-server.ts'
import { listen, startWebhookServer } from './webhook-server.ts'

const never = () => new AbortController().signal

describe('webhooks', () => {
  const signingSecret = createSigningSecret(createSeededRandom(1))
  const post = (url: string, allowedHosts = ['127.0.0.1'], resolve?: Resolve) =>
    postWebhook(
      { url: new Secret(url), signingSecret, id: 'msg_1', now: Date.now(), body: '{"a":"ü"}', allowedHosts },
      never(),
      resolve,
    )

  test('the reference library of Standard Webhooks accepts the signature', async () => {
    const { url, requests } = await startWebhookServer()
    await post(url)
    const verifier = new Webhook(signingSecret.reveal())
    expect(requests.map(({ body, headers }) => verifier.verify(body, headers))).toEqual([{ a: 'ü' }])
  })

  test.each(
    `127.0.0.1 127.1 0x7f.1 2130706433 0177.0.0.1 0 localhost a.localhost. 10.0.0.1 172.16.0.1 192.168.1.1 100.100.100.200
    169.254.169.254 168.63.129.16 224.0.0.1 example.org@10.0.0.1 [::] [::1] [::ffff:127.0.0.1] [::ffff:a9fe:a9fe]
    [::127.0.0.1] [64:ff9b::10.0.0.1] [2002:7f00:1::] [2001::1] [fe80::1] [fd00:ec2::254]`.split(/\s+/),
  )('%s is internal', (host) => {
    expect(findUrlProblem(`https://${host}/`, [])).toContain('internal')
  })

  test('public hosts need https, and an allowed port allows no other', () => {
    const good = ['https://1.1.1.1', 'https://[2606:4700::1]', 'https://example.org', 'http://10.0.0.1:8065']
    const bad = ['http://example.org', 'https://10.0.0.1', 'ftp://10.0.0.1:8065', 'nonsense']
    expect([...good, ...bad].filter((url) => findUrlProblem(url, ['10.0.0.1:8065']) === undefined)).toEqual(good)
  })

  test.each([['127.0.0.1'], ['::ffff:127.0.0.1'], ['127.0.0.1', '1.1.1.1']])(
    'a name that resolves to %s gets no connection',
    async (...addresses) => {
      const { port, sockets } = await startWebhookServer()
      await expect(post(`https://evil.test:${port}/`, [], async () => addresses)).rejects.toMatchObject({
        code: 'forbidden',
      })
      expect(sockets).toEqual([])
    },
  )

  test('under DNS rebinding, a socket gets the addresses that were checked', async () => {
    const responses = ['1.1.1.1', '127.0.0.1']
    const lookup = promisify(publicLookup(async () => responses.splice(0, 1), never()))
    expect(await lookup('evil.test', { all: true })).toEqual([{ address: '1.1.1.1', family: 4 }])
    await expect(lookup('evil.test', { all: true })).rejects.toThrow('internal')
  })

  test('redirects are not followed', async () => {
    const inside = await startWebhookServer()
    const { url } = await startWebhookServer((response) => response.writeHead(307, { location: inside.url }).end())
    await expect(post(url)).rejects.toThrow('Redirects are not followed')
    expect(inside.sockets).toEqual([])
  })

  test('a body that never ends is not read', async () => {
    const closed = Promise.withResolvers<void>()
    const { url } = await startWebhookServer((response) => response.on('close', closed.resolve).write('x'.repeat(1e6)))
    await post(url)
    await closed.promise
  })

  test.each<[string, (response: ServerResponse) => void]>([
    ['a reset', ({ socket }) => socket?.resetAndDestroy()],
    ['garbage', ({ socket }) => socket?.write('SSH-2.0-OpenSSH\r\n')],
    ['huge headers', (response) => response.writeHead(200, { filler: 'x'.repeat(1e6) }).end()],
    ['an upgrade', ({ socket }) => socket?.write('HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n')],
    ['endless interim responses', ({ socket }) => socket?.write('HTTP/1.1 102 Processing\r\n\r\n'.repeat(1000))],
  ])('%s is a failed delivery', async (_name, respond) => {
    await expect(post((await startWebhookServer(respond)).url)).rejects.toMatchObject({ code: 'unreachable' })
  })

  test('https needs a trusted certificate, even for an allowed host', { tags: ['openssl'] }, async () => {
    const urlOf = async (identity: { key: string; cert: string }) => {
      const { port } = await listen(createHttpsServer(identity, (_request, response) => response.end()))
      return `https://127.0.0.1:${port}/`
    }
    const { key, cert } = createSelfSignedCertificate('evil')
    await expect(post(await urlOf({ key: key.reveal(), cert }))).rejects.toThrow('SELF_SIGNED')
    await post(await urlOf(trustedIdentity()))
  })
})

describe('mail', () => {
  const message = { id: 'msg_1', at: '2026-11-22T12:00:00Z', ...testContent(undefined) }
  const send = (smtp: SmtpConfig, signal = never()) => sendMail(smtp, 'alice@example.org', message, signal)

  test.each(['starttls', 'tls'] as const)(
    'signs in over %s, and doctor finds a wrong password',
    { tags: ['openssl'] },
    async (security) => {
      await using server = await startMailServer({
        ...trustedIdentity(),
        secure: security === 'tls',
        authOptional: false,
        onAuth: (auth, _session, done) =>
          done(null, 'password' in auth && auth.password === 'right' ? { user: 'muster' } : {}),
      })
      const passwordFile = join(await testFolder(), 'password')
      const smtp = { ...server.smtp, security, login: { user: 'muster', passwordFile } }
      const examine = () => examineMail({ smtp, allowedWebhookHosts: [] }, createVirtualClock(0))
      await writeFile(passwordFile, 'wrong\n', { mode: 0o600 })
      expect(await examine()).toMatchObject({ severity: 'warning', detail: expect.stringContaining('535') })
      await writeFile(passwordFile, 'right\n')
      expect(await examine()).toMatchObject({ severity: 'ok' })
      await send(smtp)
      expect(server.mails).toMatchObject([{ raw: expect.stringContaining('Message-ID: <msg_1@example.org>') }])
    },
  )

  test.each([
    ['no STARTTLS', { disabledCommands: ['STARTTLS'] }],
    ['an untrusted certificate', {}],
  ])('a server with %s gets no mail', async (_name, options) => {
    await using server = await startMailServer(options)
    await expect(send({ ...server.smtp, security: 'starttls' })).rejects.toMatchObject({ code: 'unreachable' })
    expect(server.mails).toEqual([])
  })

  test('a refused recipient and a closed port are reported', async () => {
    await using server = await startMailServer({ onRcptTo: (_address, _session, done) => done(new Error('unknown')) })
    await expect(send(server.smtp)).rejects.toThrow('refused the message (550)')
    await expect(send({ ...server.smtp, port: 1 })).rejects.toThrow('ECONNREFUSED')
  })

  test('a server that stalls after STARTTLS is disconnected at the deadline', { tags: ['openssl'] }, async () => {
    const deadline = new AbortController()
    const closed = Promise.withResolvers<unknown>()
    await using server = await startMailServer({
      ...trustedIdentity(),
      onRcptTo: () => deadline.abort(),
      onClose: closed.resolve,
    })
    await expect(send({ ...server.smtp, security: 'starttls' }, deadline.signal)).rejects.toThrow('timeout')
    await closed.promise
  })

  test('a server that floods is disconnected', async () => {
    const { port } = await listen(createServer((socket) => socket.write('2'.repeat(5e6))))
    const smtp = { host: '127.0.0.1', port, security: 'none', from: 'a@example.org', login: undefined } as const
    await expect(send(smtp)).rejects.toMatchObject({ code: 'unreachable' })
  })
})

/** Creates a certificate for 127.0.0.1 that this process trusts until the test ends. */
function trustedIdentity() {
  const args = 'req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=test -addext subjectAltName=IP:127.0.0.1'
  const pem = execFileSync('openssl', args.split(' '), { encoding: 'utf8', stdio: 'pipe' })
  const before = getCACertificates()
  setDefaultCACertificates([pem])
  onTestFinished(() => setDefaultCACertificates(before))
  return { key: pem, cert: pem }
}

test('a host that is allowed with one default port is not allowed with the other', () => {
  const urls = ['http://10.0.0.1/', 'https://10.0.0.1/']
  const allowedBy = (host: string) => urls.filter((url) => findUrlProblem(url, [host]) === undefined)
  expect([allowedBy('10.0.0.1:80'), allowedBy('10.0.0.1:443')]).toEqual([[urls[0]], [urls[1]]])
})
