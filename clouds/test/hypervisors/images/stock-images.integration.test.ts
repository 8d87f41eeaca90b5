import { execFile, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { connect } from 'node:net'
import { basename, dirname, join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { promisify } from 'node:util'
import { STALL_TIMEOUT_MS } from '@muster/clouds/hypervisors/images/http-get.ts'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createUser, FILE, FIRST_BUILD, HALF, listen, SECOND_BUILD, SIZE, startPublisher } from './publisher.ts'

const CHILD = [process.execPath, join(import.meta.dirname, 'ensure-image-child.ts')]
const DAY_MS = 86_400_000
const PATIENTLY = { timeout: 60_000 }

const read = (path: string) => readFileSync(path, 'latin1')
const failure = (code: string, text: string) => ({
  code,
  message: expect.stringContaining(text),
  hint: expect.any(String),
})
const respond =
  (status: number, headers = {}, body = ''): RequestListener =>
  (_, response) =>
    response.writeHead(status, headers).end(body)

async function setUp() {
  const publisher = await startPublisher()
  const user = createUser({ MUSTER_IMAGE_MIRROR: publisher.url })

  /** Sends half of the image to the next client. @returns the open response, once that half is on disk */
  async function stallHalfway(): Promise<ServerResponse> {
    const response = await new Promise<ServerResponse>((resolve) => publisher.faults.push((_, open) => resolve(open)))
    response.writeHead(200, { 'content-length': SIZE }).write(FIRST_BUILD.slice(0, HALF))
    await user.untilHalfway()
    return response
  }

  /** Cancels a download halfway. @returns the path of the partial file */
  async function interrupt(): Promise<string> {
    const cancel = new AbortController()
    const downloading = user.ensure('debian-13', cancel.signal)
    await stallHalfway()
    cancel.abort('Ctrl-C')
    await expect(downloading).rejects.toBe('Ctrl-C')
    expect(user.files('.qcow2')).toEqual([])
    return user.files('.part')[0] ?? ''
  }
  return { publisher, user, stallHalfway, interrupt }
}

/** Starts a proxy that leads to an HTTPS server for `hostname`. @returns the proxy's URL */
async function startProxy(hostname: string, handle: RequestListener, isTrusted = true): Promise<string> {
  const { cert, key } = createSelfSignedCertificate(hostname)
  const trusted = getCACertificates()
  if (isTrusted) setDefaultCACertificates([cert])
  onTestFinished(() => setDefaultCACertificates(trusted))
  const port = await listen(createTlsServer({ cert, key: key.reveal() }, handle))
  const proxy = createServer().on('connect', (_, client) => {
    client.write('HTTP/1.1 200 OK\r\n\r\n')
    client.pipe(connect(port, '127.0.0.1').on('error', () => client.destroy())).pipe(client)
  })
  return `http://127.0.0.1:${await listen(proxy)}`
}

describe('a stock image', () => {
  test.each([
    ['debian-13', 'x64', `cloud.debian.org/images/cloud/trixie/latest/${FILE}`, 'SHA512SUMS'],
    ['debian-12', 'arm64', 'cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-arm64.qcow2', 'SHA512SUMS'],
    [
      'ubuntu-24.04',
      'arm64',
      'cloud-images.ubuntu.com/releases/noble/release/ubuntu-24.04-server-cloudimg-arm64.img',
      'SHA256SUMS',
    ],
    [
      'almalinux-9',
      'x64',
      'repo.almalinux.org/almalinux/9/cloud/x86_64/images/AlmaLinux-9-GenericCloud-latest.x86_64.qcow2',
      'CHECKSUM',
    ],
  ] as const)('%s for %s comes from its publisher, through the proxy', async (name, architecture, url, list) => {
    const { hostname, pathname } = new URL(`https://${url}`)
    const publisher = await startPublisher()
    const hex = createHash(list === 'SHA512SUMS' ? 'sha512' : 'sha256')
      .update(FIRST_BUILD)
      .digest('hex')
    const entry = `${name === 'ubuntu-24.04' ? '*' : ' '}${basename(pathname)}`
    publisher.checksums = `${'0'.repeat(hex.length)} ${entry}.json\n${hex} ${entry}\n`
    const user = createUser({ HTTPS_PROXY: await startProxy(hostname, publisher.handle) }, architecture)
    expect(read(await user.ensure(name))).toBe(FIRST_BUILD)
    expect(publisher.urls).toEqual([`${dirname(pathname)}/${list}`, pathname])
  })

  test('reports its progress', async () => {
    const { user, stallHalfway } = await setUp()
    const downloading = user.ensure()
    const response = await stallHalfway()
    await user.clock.advance(10_000)
    response.write(FIRST_BUILD.slice(HALF, HALF + 1))
    await expect.poll(() => user.lines, PATIENTLY).toContain('Downloaded 50% of 200 kB, 10 kB/s, 10 s left')
    response.end(FIRST_BUILD.slice(HALF + 1))
    await downloading
    expect(user.clock.pending).toBe(0)
  })

  test('is used for four weeks without a request, and then kept beside the newer build', async () => {
    const { publisher, user } = await setUp()
    const first = await user.ensure()
    publisher.image = SECOND_BUILD
    user.clock.jump(27 * DAY_MS)
    expect(await user.ensure()).toBe(first)
    expect(publisher.urls).toHaveLength(2)
    user.clock.jump(2 * DAY_MS)
    expect(read(await user.ensure())).toBe(SECOND_BUILD)
    expect(read(first)).toBe(FIRST_BUILD)
    expect(statSync(first).mode & 0o222).toBe(0)
  })

  test('works offline at any age, unless it was deleted', async () => {
    const { publisher, user } = await setUp()
    const path = await user.ensure()
    publisher.server.close()
    user.clock.jump(400 * DAY_MS)
    expect(await user.ensure()).toBe(path)
    expect(user.lines.at(-1)).toContain('downloaded earlier')
    rmSync(path)
    await expect(user.ensure()).rejects.toMatchObject(failure('download-failed', 'ECONNREFUSED'))
  })

  test('is not downloaded again if its record is damaged', async () => {
    const { publisher, user } = await setUp()
    const path = await user.ensure()
    writeFileSync(user.files('.json')[0] ?? '', '{')
    expect(await user.ensure()).toBe(path)
    expect(publisher.offsets).toEqual([0])
  })

  test('is downloaded once for concurrent callers', async () => {
    const { publisher, user } = await setUp()
    const paths = await Promise.all([user.ensure(), user.ensure()])
    expect(paths.map(read)).toEqual([FIRST_BUILD, FIRST_BUILD])
    expect(publisher.offsets).toEqual([0])
  })
})

describe('an interrupted download', () => {
  const range = (start: number, end: number) =>
    respond(206, { 'content-range': `bytes ${start}-${end - 1}/${SIZE}` }, FIRST_BUILD.slice(start, end))

  test.each([
    ['supports ranges', [], [HALF]],
    ['ignores ranges', [respond(200, {}, FIRST_BUILD)], [HALF]],
    ['redirects', [respond(302, { location: '/elsewhere' })], [HALF, HALF]],
    ['is overloaded', [respond(503)], [HALF, HALF]],
    ['sends another range', [range(5, SIZE)], [HALF, 0]],
    [
      'sends little at a time',
      [0, 1, 2, 3, 4, 5].map((n) => range(HALF + n, HALF + n + 1)),
      [0, 1, 2, 3, 4, 5, 6].map((n) => HALF + n),
    ],
  ])('completes from a server that %s', async (_, faults, offsets) => {
    const { publisher, user, interrupt } = await setUp()
    await interrupt()
    publisher.faults.push(...faults)
    expect(read(await user.ensure())).toBe(FIRST_BUILD)
    expect(publisher.offsets.slice(1)).toEqual(offsets)
  })

  test.each([
    ['complete', FIRST_BUILD, [SIZE]],
    ['damaged', '\0'.repeat(HALF), [HALF, 0]],
  ])('completes from a part that is %s', async (_, content, offsets) => {
    const { publisher, user, interrupt } = await setUp()
    writeFileSync(await interrupt(), content)
    expect(read(await user.ensure())).toBe(FIRST_BUILD)
    expect(publisher.offsets.slice(1)).toEqual(offsets)
  })

  test.each(['the connection was lost', 'no data for 30 s'])('resumes by itself after "%s"', async (reason) => {
    const { publisher, user, stallHalfway } = await setUp()
    const downloading = user.ensure()
    const response = await stallHalfway()
    await expect.poll(() => user.clock.pending, PATIENTLY).toBe(1)
    if (reason.includes('lost')) response.destroy()
    else await user.clock.advance(STALL_TIMEOUT_MS)
    expect(read(await downloading)).toBe(FIRST_BUILD)
    expect(publisher.offsets).toEqual([0, HALF])
    expect(user.lines.join('\n')).toContain(reason)
  })

  test('is discarded if a newer build was published since', async () => {
    const { publisher, user, interrupt } = await setUp()
    await interrupt()
    publisher.image = SECOND_BUILD
    expect(read(await user.ensure())).toBe(SECOND_BUILD)
    expect(publisher.offsets).toEqual([0, 0])
    expect(user.files('.part')).toEqual([])
  })

  test('starts over if a newer build is published between two attempts', async () => {
    const { publisher, user, stallHalfway } = await setUp()
    const downloading = user.ensure()
    const response = await stallHalfway()
    publisher.image = SECOND_BUILD
    response.destroy()
    expect(read(await downloading)).toBe(SECOND_BUILD)
  })

  test('is taken over from a process that is killed', async () => {
    const { publisher, user, stallHalfway } = await setUp()
    const child = spawn('setpriv', ['--pdeathsig', 'KILL', ...CHILD, user.folder, publisher.url], { stdio: 'ignore' })
    await stallHalfway()
    const downloading = user.ensure()
    await expect.poll(() => user.lines, PATIENTLY).toEqual([`Waiting for another download of ${FILE}`])
    child.kill('SIGKILL')
    expect(read(await downloading)).toBe(FIRST_BUILD)
    expect(publisher.offsets).toEqual([0, HALF])
  })
})

describe('a download fails', () => {
  test.each([
    ['checksum-mismatch', 'does not match', respond(200, {}, SECOND_BUILD), 1],
    ['download-failed', 'HTTP status 404', respond(404), 1],
    ['download-failed', 'HTTP status 503', respond(503), 5],
    ['download-failed', 'too many redirects', respond(302, { location: '/loop' }), 11],
    ['download-failed', 'invalid URL', respond(302, { location: 'file:///etc/passwd' }), 1],
    ['download-failed', 'larger than 20 GB', respond(200, { 'content-length': 1e12 }), 1],
  ])('with %s (%s), and works at the next run', async (code, text, fault, attempts) => {
    const { publisher, user } = await setUp()
    publisher.faults.push(...Array(attempts).fill(fault))
    await expect(user.ensure()).rejects.toMatchObject(failure(code, text))
    expect(user.files('.qcow2')).toEqual([])
    expect(read(await user.ensure())).toBe(FIRST_BUILD)
  })

  test.each([
    ['no checksum', '<html>Welcome to the hotel</html>'],
    ['too large', 'x'.repeat(2 ** 21)],
  ])('with a bad list of checksums: %s', async (text, checksums) => {
    const { publisher, user } = await setUp()
    publisher.checksums = checksums
    await expect(user.ensure()).rejects.toMatchObject(failure('download-failed', text))
  })

  test.each([
    ['insecure', true],
    ['self-signed', false],
  ])('without a trusted connection: %s', async (text, isTrusted) => {
    const redirect = respond(302, { location: `${(await startPublisher()).url}/SHA512SUMS` })
    const user = createUser({ HTTPS_PROXY: await startProxy('cloud.debian.org', redirect, isTrusted) })
    await expect(user.ensure()).rejects.toMatchObject(failure('download-failed', text))
  })

  test.each(['MUSTER_IMAGE_MIRROR', 'HTTPS_PROXY'])('with a bad %s, and hides its password', async (variable) => {
    const invalid = createUser({ [variable]: 'ftp://example.invalid' })
    await expect(invalid.ensure()).rejects.toMatchObject(failure('download-failed', variable))
    const server = createServer(respond(403)).on('connect', (_, client) => client.end('HTTP/1.1 403 No\r\n\r\n'))
    const refused = createUser({ [variable]: `http://ada:hunter2@127.0.0.1:${await listen(server)}` })
    const message = await refused.ensure().catch(String)
    expect(message).toContain(' 403')
    expect(message).not.toContain('hunter2')
  })

  test('if the proxy never responds', async () => {
    const proxy = createServer().on('connect', () => void user.clock.advance(STALL_TIMEOUT_MS))
    const user = createUser({ HTTPS_PROXY: `127.0.0.1:${await listen(proxy)}` })
    await expect(user.ensure()).rejects.toMatchObject(failure('download-failed', 'no data for 30 s'))
  })

  test('if the disk fills up', async () => {
    const { user, interrupt } = await setUp()
    const part = await interrupt()
    rmSync(part)
    symlinkSync('/dev/full', part)
    await expect(user.ensure()).rejects.toMatchObject(failure('disk-full', user.folder))
  })

  test.each([
    ['size=1m', /needs 200.2 MB of free space, but \S+ has 1 MB/],
    ['nr_inodes=1', /No space is left/],
  ])('at once on a disk with %s', { tags: ['namespaces'] }, async (limit, message) => {
    const { publisher, user } = await setUp()
    const script = `mount -t tmpfs -o ${limit} tmpfs "$0"; exec "$@"`
    const args = ['--mount', 'sh', '-ec', script, user.folder, ...CHILD, user.folder, publisher.url]
    await expect(promisify(execFile)('unshare', args)).rejects.toThrow(message)
  })
})
