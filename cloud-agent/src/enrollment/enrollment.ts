import { join } from 'node:path'
import { openPrivateFolder, readPrivateFile, writePrivateFile } from '@muster/mesh/storage/private-file.ts'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { EnrolledAgent } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { type Static, Type } from 'typebox'
import { AgentError } from './agent-error.ts'

/** Which cloud and coordinator this agent is enrolled with. Contains the agent's API token. */
export const Enrollment = Type.Object({
  coordinatorUrl: Type.String({ minLength: 1, maxLength: 2000 }),
  agent: EnrolledAgent,
  /** Peer ID of the key that was enrolled. */
  peer: Type.Optional(Type.String()),
  /**
   * Set once the coordinator reports that the cloud was removed or has a new agent. This agent then refuses to run,
   * because two agents would delete each other's machines.
   */
  isReplaced: Type.Boolean(),
})
export type Enrollment = Static<typeof Enrollment>

/** Name of the enrollment file in the state folder (mode 0600). */
export const ENROLLMENT_FILE = 'enrollment.json'
const MAX_BYTES = 64 * 1024
export const ENROLLMENT_FORMAT = storedFormat('cloud-agent/enrollment', Enrollment, {
  recovery: 'Restore it from a backup, or move it out of the folder and enroll again with a new token.',
})

/**
 * Reads the enrollment, or returns undefined if the agent has never enrolled.
 *
 * @throws {StorageError}, {StoredDataError}
 */
export async function readEnrollment(stateFolder: string): Promise<Enrollment | undefined> {
  const path = join(stateFolder, ENROLLMENT_FILE)
  return decodeStored(ENROLLMENT_FORMAT, await readPrivateFile(path, MAX_BYTES), path)
}

/** @throws {StorageError} unsafe, unusable */
export async function writeEnrollment(stateFolder: string, enrollment: Enrollment): Promise<void> {
  await openPrivateFolder(stateFolder)
  await writePrivateFile(join(stateFolder, ENROLLMENT_FILE), JSON.stringify(enrollment))
}

/**
 * Reads the enrollment and checks that it is still valid.
 *
 * @throws {AgentError} not-enrolled, replaced; {StorageError}
 */
export async function requireEnrollment(stateFolder: string): Promise<Enrollment> {
  const enrollment = await readEnrollment(stateFolder)
  if (enrollment === undefined) {
    throw new AgentError('not-enrolled', 'This agent is not enrolled yet', {
      hint: `Get a token with "muster cloud add NAME", then run "muster-cloud-agent enroll" on this host. If its state is not in ${stateFolder}, name its configuration with --config.`,
    })
  }
  if (enrollment.isReplaced) throw agentReplacedError(enrollment)
  return enrollment
}

/** Builds the error for an agent that has been replaced, or whose cloud was removed. */
export function agentReplacedError({ agent, coordinatorUrl }: Enrollment): AgentError {
  return new AgentError('replaced', `${coordinatorUrl} no longer recognizes this agent for ${agent.name}`, {
    hint: 'The cloud was removed or has a different agent. To use this agent instead, enroll it again with a new token.',
  })
}

/**
 * The agent tag for created resources. Unless it is configured, it derives from the cloud ID, so a replacement agent
 * finds this agent's machines.
 */
export function agentTagOf(
  { tag }: { readonly tag: string | undefined },
  { cloudId }: Pick<EnrolledAgent, 'cloudId'>,
): string {
  return tag ?? cloudId.replace(/^cld_/, '')
}
