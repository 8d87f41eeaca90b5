import { hexToBytes } from '@noble/hashes/utils.js'
import { decodeBase64url, encodeBase64url, lvCat } from '../encoding/bytes.ts'
import { CodedError } from '../errors/coded-error.ts'
import type { Failover } from '../wire/clusters/deployments.ts'
import { isSigned } from './statement.ts'

type FailoverContent = Omit<Failover, 'by' | 'signature'>

/** Signs a failover with a cloud agent's key in the mesh. */
export function signFailover(
  cluster: string,
  content: FailoverContent,
  agent: { readonly peer: string; sign(message: Uint8Array): Uint8Array },
): Failover {
  return { by: agent.peer, ...content, signature: encodeBase64url(agent.sign(bytesOf(cluster, content))) }
}

/** Whether `failover.by` signed it for this cluster. The caller must check that this agent had the singleton. */
export function isFailoverSigned(cluster: string, failover: Failover): boolean {
  try {
    return isSigned(decodeBase64url(failover.signature), bytesOf(cluster, failover), publicKeyOf(failover.by))
  } catch (error) {
    if (error instanceof CodedError) return false
    throw error
  }
}

function bytesOf(cluster: string, { service, cloud, generation }: FailoverContent): Uint8Array {
  return lvCat('muster/failover/1', cluster, service, cloud, String(generation))
}

const BASE58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'

/** The PeerId of an Ed25519 key is base58 of a fixed prefix and the key's 32 bytes. */
function publicKeyOf(peer: string): Uint8Array {
  const number = [...peer].reduce((sum, digit) => sum * 58n + BigInt(BASE58.indexOf(digit)), 0n)
  return hexToBytes(BigInt.asUintN(256, number).toString(16).padStart(64, '0'))
}
