import { join } from 'node:path'
import { cacheFormat, decodeStored } from '@muster/protocol/stored/stored-format.ts'
import { ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import { OverlayNetwork } from '@muster/protocol/wire/clusters/network.ts'
import { removeFile, replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readPrivateFile } from '@muster/runtime/files/private-file.ts'
import { type Static, Type } from 'typebox'
import { NETWORK_FILE } from './network-status.ts'

/** Fits 10,000 peers. */
const MAX_BYTES = 16 * 1024 * 1024

const Member = Type.Object({
  cluster: Type.String(),
  peer: Type.String(),
  role: Type.Enum(['cloud-agent', 'fixed', 'demand-owner', 'worker', 'coordinator']),
  slot: ClusterSlot,
  issuer: Type.String(),
  issuedAt: Type.Number(),
  expiresAt: Type.Number(),
})

/** What a machine needs to rejoin the overlay after a reboot, when nothing responds and all certificates have expired. */
const SavedNetwork = Type.Object({
  network: OverlayNetwork,
  self: Member,
  publicAddress: Type.Optional(Type.String()),
  publicPort: Type.Optional(Type.Integer()),
  peers: Type.Array(
    Type.Object({
      member: Member,
      privateAddress: Type.Optional(Type.String()),
      publicAddress: Type.Optional(Type.String()),
      publicPort: Type.Optional(Type.Integer()),
      multiaddrs: Type.Optional(Type.Array(Type.String())),
      statedAt: Type.Number(),
    }),
  ),
  /** Members that have lost their slot. Each is refused until its last certificate has expired, at `until`. */
  replaced: Type.Array(Type.Object({ member: Member, until: Type.Number() })),
})
export type SavedNetwork = Static<typeof SavedNetwork>

const FORMAT = cacheFormat('vm-agent/network', SavedNetwork)

function pathIn(stateDirectory: string): string {
  return join(stateDirectory, NETWORK_FILE)
}

/** Undefined if there is no usable file. The mesh then provides everything again. */
export async function readSavedNetwork(stateDirectory: string): Promise<SavedNetwork | undefined> {
  const path = pathIn(stateDirectory)
  return decodeStored(FORMAT, await readPrivateFile(path, MAX_BYTES).catch(() => undefined), path)
}

/** Undefined deletes the file. @throws system errors */
export function writeSavedNetwork(stateDirectory: string, saved: SavedNetwork | undefined): Promise<void> {
  const path = pathIn(stateDirectory)
  return saved === undefined ? removeFile(path) : replaceFile(path, `${JSON.stringify(saved)}\n`)
}
