import { gunzipSync } from 'node:zlib'
import { GATEWAY_STATE_FOLDER } from '@muster/clouds/cloud/gateway-setup.ts'
import { KEYRING_PINS_FORMAT } from '@muster/protocol/orders/keyring-pin.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { decodeStored } from '@muster/protocol/stored/stored-format.ts'
import { callGateway } from './access/gateway-commands.ts'
import type { Computer, SshTarget } from './deps.ts'

const MAX_FILE_BYTES = 256 * 1024

/**
 * Reads what a gateway's agent trusts and decrypts with, for a computer that has just taken the gateway over.
 *
 * @returns the `keyringFingerprint` of each keyring that it has pinned, and its age secret key
 * @throws {GatewayError}
 */
export async function readAgentTrust(deps: Computer, gateway: SshTarget) {
  const { files } = await callGateway(deps, gateway, 'backup', {})
  const read = (name: string) => {
    const content = files[`${GATEWAY_STATE_FOLDER}/agent/${name}`]
    return content === undefined
      ? undefined
      : gunzipSync(Buffer.from(content, 'base64'), { maxOutputLength: MAX_FILE_BYTES }).toString()
  }
  const pins = decodeStored(KEYRING_PINS_FORMAT, read('keyring-pins.json'), "The gateway's keyring-pins.json") ?? []
  return { pins: pins.map(({ fingerprint }) => fingerprint), sealingKey: new Secret(read('sealing.key')?.trim() ?? '') }
}
