import { join } from 'node:path'
import {
  createPrivateFile,
  openPrivateFolder,
  readPrivateFile,
  writePrivateFile,
} from '@muster/mesh/storage/private-file.ts'
import { StorageError } from '@muster/mesh/storage/storage-error.ts'
import { decodeSeed, encodeSeed, MAX_BYTES } from '@muster/mesh/storage/stored-files.ts'
import { createIdentity, type Identity } from '@muster/mesh/trust/identity.ts'
import { peerIdOf } from '@muster/mesh/trust/peer-id.ts'
import { decodeBase64url, encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { generateParty, openParty, signerOf } from '@muster/protocol/orders/party.ts'
import { MAX_SUCCESSIONS_BYTES, readSuccessions, withSuccession } from '@muster/protocol/orders/succession.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import { removeFile } from '@muster/runtime/files/durable-file.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { AgentError } from './agent-error.ts'
import { ENROLLMENT_FILE, type Enrollment } from './enrollment.ts'

/** The agent's long-lived keys. Cluster definitions refer to them, so they survive re-enrollment. */
export interface AgentKeys {
  /** Seed of the mesh identity, which signs the certificates of machines. */
  readonly seed: Uint8Array
  readonly identity: Identity
  /** The age public key that contexts are sealed to. */
  readonly sealing: string
  /** The matching age secret key (`AGE-SECRET-KEY-…`). */
  readonly sealingSecret: Secret
  /** The public statements with which each of its former mesh keys names the next; see `withSuccession`. */
  readonly successions: string
}

const SEED_FILE = 'mesh.key'
const SEALING_FILE = 'sealing.key'
/** Name of the file with `AgentKeys.successions`. */
export const SUCCESSIONS_FILE = 'successions'
const SEED_BYTES = 32
const MAX_SEALING_BYTES = 200
const HINT =
  'Restore the key file from a backup. Or remove it, enroll again, and redeploy the clusters that use this cloud.'

/**
 * Loads the keys from the state folder for enrollment, generating any that are missing.
 *
 * @throws {StorageError} damaged, unsafe, unusable
 */
export async function generateAgentKeys(stateFolder: string, random: Pick<Random, 'bytes'>): Promise<AgentKeys> {
  await openPrivateFolder(stateFolder)
  await generateIfMissing(join(stateFolder, SEED_FILE), MAX_BYTES.seed, async () =>
    encodeSeed(random.bytes(SEED_BYTES)),
  )
  const generateSealingKey = async () => (await generateParty(random)).sealing
  await generateIfMissing(join(stateFolder, SEALING_FILE), MAX_SEALING_BYTES, generateSealingKey)
  return readKeys(stateFolder)
}

/**
 * Loads the keys that the agent enrolled with. Never generates new ones, because clusters and the coordinator would not
 * recognize them.
 *
 * @throws {AgentError} no-key - the keys are missing or do not match the enrollment; {StorageError} damaged, unsafe,
 * unusable
 */
export async function requireAgentKeys(stateFolder: string, { agent, peer }: Enrollment): Promise<AgentKeys> {
  const keys = await readKeys(stateFolder, agent.name)
  if (keys.identity.peer === peer) return keys
  throw noKeyError(`${join(stateFolder, SEED_FILE)} does not match the key that this agent enrolled with`, agent.name)
}

/**
 * Replaces both keys of a stopped agent, and ends its enrollment. Its machines follow it once it has enrolled again and
 * their owner has signed the new keys.
 *
 * @throws {AgentError} no-key; {StorageError} damaged, unsafe, unusable
 */
export async function replaceAgentKeys(stateFolder: string, random: Pick<Random, 'bytes'>): Promise<void> {
  const before = await readKeys(stateFolder)
  const seed = random.bytes(SEED_BYTES)
  await removeFile(join(stateFolder, ENROLLMENT_FILE))
  // Before the key itself, so that no key is ever in use that the former ones do not lead to.
  const successions = withSuccession(before.successions, signerOf(before.seed), signerOf(seed).publicKey)
  await writePrivateFile(join(stateFolder, SUCCESSIONS_FILE), successions)
  await writePrivateFile(join(stateFolder, SEED_FILE), encodeSeed(seed))
  await writePrivateFile(join(stateFolder, SEALING_FILE), (await generateParty(random)).sealing)
}

/** The peer IDs that an agent had before its keys were replaced. */
export function formerPeersOf({ successions, identity }: AgentKeys): readonly string[] {
  const replaced = Array.from(readSuccessions(successions).keys(), (key) => peerIdOf(decodeBase64url(key)))
  return replaced.filter((peer) => peer !== identity.peer)
}

/** @param cloud - cloud name for the hint that is shown if a key is missing */
async function readKeys(stateFolder: string, cloud = 'NAME'): Promise<AgentKeys> {
  const [seedPath, sealingPath] = [join(stateFolder, SEED_FILE), join(stateFolder, SEALING_FILE)]
  const seed = decodeSeed(await readKey(seedPath, MAX_BYTES.seed, cloud))
  if (seed === undefined) throw damagedKeyError(seedPath)
  const secret = await readKey(sealingPath, MAX_SEALING_BYTES, cloud)
  const party = await openParty({ signing: encodeBase64url(seed), sealing: secret.trim() }).catch((cause: unknown) => {
    throw damagedKeyError(sealingPath, cause)
  })
  const successions = await readPrivateFile(join(stateFolder, SUCCESSIONS_FILE), MAX_SUCCESSIONS_BYTES)
  return {
    seed,
    identity: createIdentity(seed),
    sealing: party.keys.sealing,
    sealingSecret: party.identity,
    successions: Buffer.from(successions ?? []).toString(),
  }
}

async function generateIfMissing(path: string, maxBytes: number, generate: () => Promise<string>): Promise<void> {
  // If another process creates the file first, its key wins.
  if ((await readPrivateFile(path, maxBytes)) === undefined) await createPrivateFile(path, await generate())
}

async function readKey(path: string, maxBytes: number, cloud: string): Promise<string> {
  const bytes = await readPrivateFile(path, maxBytes)
  if (bytes === undefined) throw noKeyError(`The agent's key file ${path} is missing`, cloud)
  return Buffer.from(bytes).toString('utf8')
}

function noKeyError(message: string, cloud: string): AgentError {
  return new AgentError('no-key', message, {
    hint: `Restore it from a backup. Or enroll again with a new token ("muster cloud token ${cloud}") and redeploy the clusters that use this cloud.`,
  })
}

function damagedKeyError(path: string, cause?: unknown): StorageError {
  return new StorageError('damaged', `${path} does not contain a valid key`, {
    hint: HINT,
    ...(cause === undefined ? {} : { cause }),
  })
}
