import { once } from 'node:events'
import type { Server as HttpServer } from 'node:http'
import type { Socket } from 'node:net'
import { dirname } from 'node:path'
import { createSecureContext, createServer } from 'node:tls'
import { createPrivateFile, openPrivateFolder, readPrivateFile } from '@muster/mesh/storage/private-file.ts'
import { StorageError } from '@muster/mesh/storage/storage-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { certificatePin, createSelfSignedCertificate, splitCertificates } from '@muster/runtime/http/certificate.ts'
import { DEFAULT_LIMITS } from '../limits.ts'
import { boundConnections } from './throttling/connections.ts'

const MAX_FILE_BYTES = 96 * 1024
const HANDSHAKE_TIMEOUT_MS = 10_000

/** The coordinator's self-signed certificate. */
export interface TlsIdentity {
  /** The private key and the certificate. */
  readonly pem: Secret
  readonly pin: string
  /** The pin of its first key, by which the owner's computers know this coordinator. That key has signed its successors. */
  readonly firstPin: string
}

/**
 * Reads the key and certificate, generating the file if needed. Concurrent processes all get the same ones.
 *
 * @throws {StorageError} damaged, unsafe, unusable
 */
export async function openTlsIdentity(path: string): Promise<TlsIdentity> {
  if ((await readPrivateFile(path, MAX_FILE_BYTES)) === undefined) {
    const { key, cert } = createSelfSignedCertificate('muster-coordinator')
    await openPrivateFolder(dirname(path))
    await createPrivateFile(path, key.reveal() + cert)
  }
  const pem = Buffer.from((await readPrivateFile(path, MAX_FILE_BYTES)) ?? []).toString()
  try {
    createSecureContext({ key: pem, cert: pem })
    return {
      pem: new Secret(pem),
      pin: certificatePin(pem),
      firstPin: certificatePin(splitCertificates(pem).at(-1) ?? pem),
    }
  } catch (cause) {
    throw new StorageError('damaged', `${path} does not contain a key and its certificate`, {
      cause,
      hint: 'Restore it from a backup. If you delete it instead, every CLI and cloud agent needs the new pinned URL.',
    })
  }
}

/** An open HTTPS port. */
export interface TlsListener {
  /** Stops accepting connections, and resolves once the HTTP server has closed the open ones. */
  close(): Promise<void>
}

/** Accepts TLS connections and passes them to an HTTP server, so that its routes, limits and timeouts apply to both ports. */
export async function listenWithTls(
  http: HttpServer,
  address: { readonly host: string; readonly port: number },
  { pem }: TlsIdentity,
): Promise<TlsListener> {
  const server = createServer({
    key: pem.reveal(),
    cert: pem.reveal(),
    minVersion: 'TLSv1.3',
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    noDelay: true,
  })
  boundConnections(server, DEFAULT_LIMITS.connections)
  // Connections in their handshake, by peer. The HTTP server does not know them yet, so it would not close them.
  const handshakes = new Map<string, Socket>()
  const peerOf = (socket: Socket) => `${socket.remoteAddress} ${socket.remotePort}`
  server.on('connection', (socket: Socket) => {
    const peer = peerOf(socket)
    handshakes.set(peer, socket)
    socket.once('close', () => handshakes.delete(peer))
  })
  server.on('secureConnection', (socket) => {
    handshakes.delete(peerOf(socket))
    http.emit('connection', socket)
  })
  server.on('tlsClientError', (_error, socket) => socket.destroy())
  await once(server.listen(address), 'listening')
  return {
    async close() {
      const closed = once(server.close(), 'close')
      for (const socket of handshakes.values()) socket.destroy()
      await closed
    },
  }
}
