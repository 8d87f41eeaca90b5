import { join } from 'node:path'
import { openPrivateFolder, readPrivateFile, writePrivateFile } from '@muster/mesh/storage/private-file.ts'
import { StorageError } from '@muster/mesh/storage/storage-error.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { EnrolledAgent } from '@muster/protocol/wire/cloud-agents.ts'
import { type Static, Type } from 'typebox'
import { AgentError } from './agent-error.ts'

/** For which cloud of which coordinator the agent works. Holds its token. */
export const Enrollment = Type.Object({
  coordinatorUrl: Type.String({ minLength: 1, maxLength: 2000 }),
  agent: EnrolledAgent,
  /** PeerId of the key that the coordinator knows. Earlier versions did not write it down. */
  peer: Type.Optional(Type.String()),
  /** The coordinator has said that the cloud has another agent now, or none: both would delete each other's machines. */
  isReplaced: Type.Boolean(),
})
export type Enrollment = Static<typeof Enrollment>

/** Name of its file in the state folder, mode 0600. */
const ENROLLMENT_FILE = 'enrollment.json'
const MAX_BYTES = 64 * 1024

/** The enrollment in a state folder; undefined before the first. @throws {StorageError} damaged, unsafe, unusable */
export async function readEnrollment(stateFolder: string): Promise<Enrollment | undefined> {
  const path = join(stateFolder, ENROLLMENT_FILE)
  const bytes = await readPrivateFile(path, MAX_BYTES)
  if (bytes === undefined) return undefined
  const enrollment = decodeJson(Enrollment, bytes)
  if (enrollment !== undefined) return enrollment
  throw new StorageError('damaged', `${path} is damaged`, { hint: 'Enroll again with a new token.' })
}

/** @throws {StorageError} unsafe, unusable */
export async function writeEnrollment(stateFolder: string, enrollment: Enrollment): Promise<void> {
  await openPrivateFolder(stateFolder)
  await writePrivateFile(join(stateFolder, ENROLLMENT_FILE), JSON.stringify(enrollment))
}

/** The enrollment of an agent that may work. @throws {AgentError} not-enrolled, replaced; {StorageError} */
export async function requireEnrollment(stateFolder: string): Promise<Enrollment> {
  const enrollment = await readEnrollment(stateFolder)
  if (enrollment === undefined) {
    throw new AgentError('not-enrolled', 'This agent serves no cloud yet', {
      hint: 'Get a token with "muster cloud add NAME", and run "muster-cloud-agent enroll" here.',
    })
  }
  if (enrollment.isReplaced) throw replaced(enrollment)
  return enrollment
}

/** The cloud is somebody else's now. */
export function replaced({ agent, coordinatorUrl }: Enrollment): AgentError {
  return new AgentError('replaced', `${coordinatorUrl} does not know this agent of ${agent.name} any more`, {
    hint: 'The cloud has another agent, or was removed. To use this one instead, enroll it again with a new token.',
  })
}

/** The mark of the agent on what it makes: that of the cloud, so that a successor finds the machines of this one. */
export function markOf({ cloudId }: Pick<EnrolledAgent, 'cloudId'>): string {
  return cloudId.replace(/^cld_/, '')
}
