import type { SigningKey } from '@muster/contexts/resources/resource.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { isTransientStatus } from '@muster/protocol/errors/transient.ts'
import { createTransport, type HttpResponse, ResponseTooLargeError, readBody } from '@muster/runtime/http/transport.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { throwIfStopped } from '../apply-error.ts'
import { resolveInRoot } from '../filesystem/resolve-in-root.ts'
import { retryTransient } from './failures.ts'
import { type PublicKey, parsePublicKeys } from './openpgp.ts'
import { formatNames, type PackageDriver, type PackageFailure, type PackageHost } from './package-manager.ts'
import { readProxyVariables } from './proxy.ts'
import { hidePasswords } from './run-manager.ts'

/** Maximum size of a key file. */
export const MAX_KEY_BYTES = 1024 * 1024
const TIMEOUT_MS = 30_000
const MAX_REDIRECTS = 5

/** A key that the agent writes to a file of its own. */
export type ManagedKey = Extract<SigningKey, { form: 'inline' | 'url' | 'keyserver' }>

/** Returns the keys of a file that a context accepts: those that it pins, or all of them if it pins none. */
export function selectKeys(key: ManagedKey, file: Uint8Array): readonly PublicKey[] {
  const keys = parsePublicKeys(file)
  if (key.form === 'keyserver') {
    const id = normalize(key.keyId)
    return id.length < 8 ? [] : keys.filter(({ fingerprint }) => fingerprint.endsWith(id))
  }
  const pinned = key.form === 'url' ? key.fingerprints.map(normalize) : []
  return keys.filter(({ fingerprint }) => pinned.length === 0 || pinned.includes(fingerprint))
}

function normalize(id: string): string {
  return id.replace(/^0x|\s/g, '').toUpperCase()
}

/** Returns the address from which a key is fetched. Key servers are addressed as in GnuPG; the default is `hkps`. */
export function keyUrlOf(key: Exclude<ManagedKey, { form: 'inline' }>): URL | null {
  if (key.form === 'url') return URL.parse(key.url)
  if (/^https?:\/\/[^/]+\/./.test(key.keyserver)) return URL.parse(key.keyserver)
  const [, scheme = 'hkps', server = ''] = /^(?:(\w+):\/\/)?([^/]*)/.exec(key.keyserver) ?? []
  const port = scheme === 'hkp' && !/:\d+$/.test(server) ? ':11371' : ''
  const query = `op=get&options=mr&search=0x${encodeURIComponent(normalize(key.keyId))}`
  return URL.parse(`${scheme.replace('hkp', 'http')}://${server}${port}/pks/lookup?${query}`)
}

/** Obtains a repository's keys, and checks them against the pinned fingerprints. @throws {ApplyError} aborted */
export async function obtainKeys(
  host: PackageHost,
  driver: PackageDriver,
  key: ManagedKey,
): Promise<readonly PublicKey[] | PackageFailure> {
  const file = key.form === 'inline' ? Buffer.from(key.armored) : await fetchKeyFile(host, driver, keyUrlOf(key))
  if (!(file instanceof Uint8Array)) return file
  const keys = selectKeys(key, file)
  if (keys.length > 0) return keys
  const found = parsePublicKeys(file).map(({ fingerprint }) => fingerprint)
  if (found.length === 0 || key.form === 'inline') return failure('signature', 'the key is not an OpenPGP public key')
  const expected = key.form === 'url' ? key.fingerprints.join(' or ') : key.keyId
  return failure('signature', `the key's fingerprint is ${formatNames(found)}, but the context expects ${expected}`)
}

async function fetchKeyFile(
  host: PackageHost,
  driver: PackageDriver,
  url: URL | null,
): Promise<Uint8Array | PackageFailure> {
  if (url?.protocol === 'file:') {
    const path = await resolveInRoot(host.tree, url.pathname)
    const entry = await host.tree.entry(path)
    if (entry?.type === 'file' && entry.size <= MAX_KEY_BYTES) return host.tree.content(path, MAX_KEY_BYTES)
    return failure('signature', `the key file ${url.pathname} does not exist or exceeds 1 MiB`)
  }
  if (url === null || !/^https?:$/.test(url.protocol))
    return failure('signature', "the key's address is not an http, https or file URL")
  let file: Uint8Array = new Uint8Array()
  host.report(`downloading the signing key from ${url.host}`)
  const failed = await retryTransient(host, async () => {
    const deadline = timeoutSignal(host.setting.clock, TIMEOUT_MS, host.setting.signal)
    try {
      const result = await download(host, driver, url, deadline.signal)
      if (!(result instanceof Uint8Array)) return result
      file = result
      return undefined
    } catch (error) {
      throwIfStopped(host.setting.signal)
      if (error instanceof ResponseTooLargeError) return downloadFailure('signature', url, 'it exceeds 1 MiB')
      return downloadFailure('mirror', url, deadline.signal.aborted ? 'timed out' : reasonOf(error))
    } finally {
      deadline.cancel()
    }
  })
  return failed ?? file
}

/** A connection that fails on several addresses has no message of its own. */
function reasonOf(error: unknown): string {
  return messageOf(error instanceof AggregateError ? error.errors[0] : error)
}

async function download(
  host: PackageHost,
  driver: PackageDriver,
  start: URL,
  signal: AbortSignal,
): Promise<Uint8Array | PackageFailure> {
  let url = start
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const response = await get(host, driver, url, signal)
    const { statusCode: status = 0, headers } = response
    if (status === 200) return await readBody(response, MAX_KEY_BYTES)
    response.destroy()
    if (status >= 400 || headers.location === undefined)
      return downloadFailure(isTransientStatus(status) ? 'mirror' : 'signature', start, `HTTP status ${status}`)
    const next = new URL(headers.location, url)
    if (next.protocol !== 'https:' && next.protocol !== url.protocol)
      return downloadFailure('signature', start, 'it redirects to an unencrypted address')
    url = next
  }
  return downloadFailure('signature', start, 'too many redirects')
}

/** Uses the same proxy and certificate authorities as the package manager. TLS is loaded lazily to save memory. */
async function get(host: PackageHost, driver: PackageDriver, url: URL, signal: AbortSignal): Promise<HttpResponse> {
  const configured = await driver.readProxy(host, url)
  const proxies =
    configured === undefined ? await readProxyVariables(host) : { http_proxy: configured, https_proxy: configured }
  const tls = url.protocol === 'https:' ? await import('node:tls') : undefined
  const ca = tls && [...tls.getCACertificates(), ...tls.getCACertificates('system')]
  return await createTransport({ proxies, tls: { ca } })(url, { signal })
}

function downloadFailure(kind: PackageFailure['kind'], url: URL, reason: string): PackageFailure {
  return failure(kind, `the key cannot be downloaded from ${url.origin}${url.pathname}: ${reason}`)
}

function failure(kind: PackageFailure['kind'], message: string): PackageFailure {
  return { kind, message: printable(hidePasswords(message)), culprits: [] }
}
