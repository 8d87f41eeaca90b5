import { join } from 'node:path'
import { readMultiaddr } from '@muster/contexts/join/multiaddr.ts'
import type { FieldDecoder } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'

/**
 * File name of the mesh key in the data folder. It is kept outside the store, so that a stolen database cannot be used
 * to sign.
 */
export const MESH_KEY_FILE = 'mesh.key'
/** Maximum addresses in one list. */
const MAX_ADDRESSES = 8

/** The coordinator's mesh configuration. */
export interface MeshConfig {
  /** Multiaddrs to listen on; port 0 picks a free port. */
  readonly listen: readonly string[]
  /** Multiaddrs to advertise instead of the detected ones, for example behind port forwarding. */
  readonly announce: readonly string[]
  readonly isRelay: boolean
  readonly isMulticastEnabled: boolean
  /** Path of the key, which is generated on first start. */
  readonly keyFile: string
}

/** The raw mesh settings from the configuration file, command line and environment. */
export interface MeshOptions {
  readonly isOn: boolean
  readonly listen: readonly string[]
  /** Overrides the file; `off` disables the mesh. */
  readonly commandListen: string | undefined
  readonly announce: readonly string[]
  readonly isRelay: boolean
  readonly isMulticastEnabled: boolean
  readonly keyFile: string | undefined
  /** The data folder of the SQLite store. */
  readonly dataFolder: string | undefined
}

/** Decodes TCP multiaddrs separated by commas or spaces. */
export const multiaddrs: FieldDecoder<readonly string[]> = (value) => {
  const list = value.split(/[\s,]+/).filter((entry) => entry !== '')
  const wrong = list.find((entry) => readMultiaddr(entry)?.peer !== undefined || readMultiaddr(entry) === undefined)
  if (wrong !== undefined) return { problem: `must look like /ip4/192.0.2.7/tcp/4001 (no peer ID), not "${wrong}"` }
  return list.length <= MAX_ADDRESSES ? { value: list } : { problem: `must have at most ${MAX_ADDRESSES} addresses` }
}

/**
 * Returns the mesh configuration, or undefined if the mesh is off. It is also off without a key file: others may be
 * able to read the store, so the key is never kept there.
 *
 * @throws {ConfigError} invalid
 */
export function decodeMesh(options: MeshOptions): MeshConfig | undefined {
  const { isOn, commandListen, announce, isRelay, isMulticastEnabled, dataFolder } = options
  const keyFile = options.keyFile ?? (dataFolder === undefined ? undefined : join(dataFolder, MESH_KEY_FILE))
  if (!isOn || commandListen === 'off' || keyFile === undefined) return undefined
  const listen = commandListen === undefined ? options.listen : decodeCommand(commandListen)
  return { listen, announce, isRelay, isMulticastEnabled, keyFile }
}

function decodeCommand(value: string): readonly string[] {
  const decoded = multiaddrs(value)
  if ('value' in decoded && decoded.value.length > 0) return decoded.value
  throw new ConfigError('invalid', `--mesh-listen ${'problem' in decoded ? decoded.problem : 'is empty'}`, {
    hint: 'Use --mesh-listen /ip4/0.0.0.0/tcp/4001 or --mesh-listen off.',
  })
}
