import { join } from 'node:path'
import { createPrivateFile, openPrivateFolder, readPrivateFile } from '@muster/mesh/storage/private-file.ts'
import { StorageError } from '@muster/mesh/storage/storage-error.ts'
import { decodeSeed, encodeSeed, MAX_BYTES } from '@muster/mesh/storage/stored-files.ts'
import { createIdentity, type Identity } from '@muster/mesh/trust/identity.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { drawParty, openParty } from '@muster/protocol/orders/party.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { AgentError } from './agent-error.ts'
import type { Enrollment } from './enrollment.ts'

/** Keys of an agent, which it keeps when it enrolls again: the definitions of clusters name them. */
export interface AgentKeys {
  /** Of the mesh: admits machines, and is named by definitions. */
  readonly seed: Uint8Array
  readonly identity: Identity
  /** Public key of age, to which contexts are sealed. */
  readonly sealing: string
  /** `AGE-SECRET-KEY-…` */
  readonly sealingSecret: Secret
}

const SEED_FILE = 'mesh.key'
const SEALING_FILE = 'sealing.key'
const SEED_BYTES = 32
const MAX_SEALING_BYTES = 200
const HINT = 'Put it back from a backup. Or remove it, enroll again, and deploy the clusters of this cloud again.'

/**
 * The keys in a state folder for an agent that enrolls; drawn when there are none yet.
 *
 * @throws {StorageError} damaged, unsafe, unusable
 */
export async function drawAgentKeys(stateFolder: string, random: Pick<Random, 'bytes'>): Promise<AgentKeys> {
  await openPrivateFolder(stateFolder)
  await drawIfMissing(join(stateFolder, SEED_FILE), MAX_BYTES.seed, async () => encodeSeed(random.bytes(SEED_BYTES)))
  const drawSealing = async () => (await drawParty(random)).sealing
  await drawIfMissing(join(stateFolder, SEALING_FILE), MAX_SEALING_BYTES, drawSealing)
  return readKeys(stateFolder)
}

/**
 * The keys with which an agent has enrolled. Changes nothing: with other keys, clusters and coordinator would not know it.
 *
 * @throws {AgentError} no-key - they are missing, or others; {StorageError} damaged, unsafe, unusable
 */
export async function requireAgentKeys(stateFolder: string, { agent, peer }: Enrollment): Promise<AgentKeys> {
  const keys = await readKeys(stateFolder, agent.name)
  if (keys.identity.peer === (peer ?? keys.identity.peer)) return keys
  throw noKey(`${join(stateFolder, SEED_FILE)} is not the key with which this agent has enrolled`, agent.name)
}

/** @param cloud - for the next step when a key is missing */
async function readKeys(stateFolder: string, cloud = 'NAME'): Promise<AgentKeys> {
  const [seedPath, sealingPath] = [join(stateFolder, SEED_FILE), join(stateFolder, SEALING_FILE)]
  const seed = decodeSeed(await readKey(seedPath, MAX_BYTES.seed, cloud))
  if (seed === undefined) throw damaged(seedPath)
  const secret = await readKey(sealingPath, MAX_SEALING_BYTES, cloud)
  const party = await openParty({ signing: encodeBase64url(seed), sealing: secret.trim() }).catch((cause: unknown) => {
    throw damaged(sealingPath, cause)
  })
  return { seed, identity: createIdentity(seed), sealing: party.keys.sealing, sealingSecret: party.identity }
}

async function drawIfMissing(path: string, maxBytes: number, draw: () => Promise<string>): Promise<void> {
  // Another process may be faster: then its key is the one.
  if ((await readPrivateFile(path, maxBytes)) === undefined) await createPrivateFile(path, await draw())
}

async function readKey(path: string, maxBytes: number, cloud: string): Promise<string> {
  const bytes = await readPrivateFile(path, maxBytes)
  if (bytes === undefined) throw noKey(`${path} is missing: this agent has lost its key`, cloud)
  return Buffer.from(bytes).toString('utf8')
}

function noKey(message: string, cloud: string): AgentError {
  return new AgentError('no-key', message, {
    hint: `Put it back from a backup. Or enroll again with a new token ("muster cloud token ${cloud}"), and deploy the clusters of this cloud again.`,
  })
}

function damaged(path: string, cause?: unknown): StorageError {
  return new StorageError('damaged', `${path} holds no key`, { hint: HINT, ...(cause === undefined ? {} : { cause }) })
}
