import { gunzipSync } from 'node:zlib'
import { GATEWAY_STATE_FOLDER } from '@muster/clouds/cloud/gateway-setup.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { Type } from 'typebox'
import { callGateway } from './access/gateway-commands.ts'
import type { Computer, SshTarget } from './deps.ts'

const Pins = Type.Array(Type.Object({ fingerprint: Type.String() }))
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
      ? ''
      : gunzipSync(Buffer.from(content, 'base64'), { maxOutputLength: MAX_FILE_BYTES }).toString()
  }
  const pins = (decodeJson(Pins, read('keyring-pins.json')) ?? []).map(({ fingerprint }) => fingerprint)
  return { pins, sealingKey: new Secret(read('sealing.key').trim()) }
}
