import { cacheFormat, decodeStored } from '@muster/protocol/stored/stored-format.ts'
import { Port } from '@muster/protocol/wire/clusters/network.ts'
import { Ipv4Address } from '@muster/protocol/wire/clusters/network-report.ts'
import { openRegular, readUpTo } from '@muster/runtime/files/read-file.ts'
import { type Static, Type } from 'typebox'

/** Name of the desired table in the agent's state folder. */
export const FORWARDING_FILE = 'forwarding.json'
const MAX_BYTES = 64 * 1024

/** The ports of one machine. */
export const Forward = Type.Object({
  /** The first of its two public ports. */
  port: Port,
  /** The machine's private address. */
  target: Ipv4Address,
  /** The port that WireGuard listens on. Absent without an overlay network, so that only ssh is forwarded. */
  wireguardPort: Type.Optional(Port),
})
export type Forward = Static<typeof Forward>

/** The agent rewrites its table from its state, and the forwarder its status. */
const FORMAT = cacheFormat('cloud-agent/forwarding', Type.Array(Forward))

/** Reads a table. Undefined if the file is missing, malformed, too large or not a regular file. @throws system errors */
export async function readTable(path: string): Promise<readonly Forward[] | undefined> {
  const file = await openRegular(path)
  if (file === undefined) return undefined
  try {
    const bytes = await readUpTo(file.handle, MAX_BYTES)
    return bytes.length > MAX_BYTES ? undefined : decodeStored(FORMAT, bytes, path)
  } finally {
    await file.handle.close()
  }
}

/** Whether two entries have the same effect. */
export function isSameForward(left: Forward | undefined, right: Forward | undefined): boolean {
  return left?.port === right?.port && left?.target === right?.target && left?.wireguardPort === right?.wireguardPort
}

/** The ports of a range that can be a machine's first. */
export function firstPortsOf({ first, last }: { readonly first: number; readonly last: number }): readonly number[] {
  return Array.from({ length: Math.floor((last - first + 1) / 2) }, (_, index) => first + 2 * index)
}
