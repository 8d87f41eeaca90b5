import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto'
import { join } from 'node:path'
import { damagedData, missingData } from '@muster/protocol/stored/stored-error.ts'
import { loadPairingRecord, PAIRING_RECORD_FILE } from './pairing-record.ts'
import { readStateFile, writeStateFile } from './state-file.ts'

/** The key pair that identifies this agent. */
export interface AgentKey {
  /** Raw 32-byte Ed25519 public key, base64url: as on the wire. */
  readonly publicKey: string
  readonly privateKey: KeyObject
}

/** Name of the key file in the state directory: PKCS #8, PEM, mode 0600. */
export const AGENT_KEY_FILE = 'agent.key'
const RECOVERY = `Restore it from a backup, or move it and ${PAIRING_RECORD_FILE} out of the folder, and pair the machine again.`

/** Loads the agent's key, generating it on the first start. @throws {AgentError} state-damaged, state-unusable */
export async function loadAgentKey(stateDir: string): Promise<AgentKey> {
  const path = join(stateDir, AGENT_KEY_FILE)
  const stored = await readStateFile(path)
  if (stored !== undefined) return decodeKey(path, stored)
  if ((await loadPairingRecord(stateDir)) !== undefined) throw missingData(path, 'the machine is paired', RECOVERY)
  const { privateKey } = generateKeyPairSync('ed25519')
  await writeStateFile(path, privateKey.export({ type: 'pkcs8', format: 'pem' }).toString())
  return agentKeyOf(privateKey)
}

function decodeKey(path: string, pem: string): AgentKey {
  let privateKey: KeyObject
  try {
    privateKey = createPrivateKey(pem)
  } catch {
    throw damagedData(path, 'it does not contain a private key', RECOVERY)
  }
  if (privateKey.asymmetricKeyType !== 'ed25519') throw damagedData(path, 'its key is not an Ed25519 key', RECOVERY)
  return agentKeyOf(privateKey)
}

function agentKeyOf(privateKey: KeyObject): AgentKey {
  const { x } = createPublicKey(privateKey).export({ format: 'jwk' })
  return { publicKey: x ?? '', privateKey }
}
