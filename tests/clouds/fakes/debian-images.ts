import { hash } from 'node:crypto'
import { type PlayedServer, startPlayedServer } from './fake-server.ts'

/** The content of every image. Nothing boots from it. */
export const DEBIAN_DISK = 'disk'.repeat(65_536)

/** Starts a server for MUSTER_IMAGE_MIRROR that has Debian 13. */
export function startDebianImages(): Promise<PlayedServer> {
  const checksums = ['qcow2', 'raw'].map(
    (format) => `${hash('sha512', DEBIAN_DISK)}  debian-13-generic-amd64.${format}\n`,
  )
  return startPlayedServer(({ target }) => ({
    status: 200,
    type: 'application/octet-stream',
    text: target.endsWith('SHA512SUMS') ? checksums.join('') : DEBIAN_DISK,
  }))
}
