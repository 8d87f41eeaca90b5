import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'

const StoredSignIn = Type.Object({ token: Type.String(), login: Type.String(), expiresAt: Type.String() })
const CredentialsFile = Type.Object({
  version: Type.Literal(1),
  /** Default server: the one most recently signed in to. */
  server: Type.Optional(Type.String()),
  signIns: Type.Record(Type.String(), StoredSignIn),
})

/** The stored credentials for one server. */
export type StoredSignIn = Static<typeof StoredSignIn>
/** All stored sign-ins by server. */
export type Credentials = Static<typeof CredentialsFile>

const NOTHING: Credentials = { version: 1, signIns: {} }
const FORMAT = storedFormat('cli/credentials', CredentialsFile, {
  recovery: 'Move it out of the folder, and sign in again with "muster login --server URL".',
})

/** Path of the stored sign-ins. */
function credentialsPath(configFolder: string): string {
  return join(configFolder, 'credentials.json')
}

/**
 * Reads the stored credentials, which are empty if the file does not exist.
 *
 * @throws {CliError} bad-credentials-file - the file is malformed or readable by other users
 */
export async function loadCredentials(configFolder: string): Promise<Credentials> {
  return (await readPrivateFile(credentialsPath(configFolder), FORMAT)) ?? NOTHING
}

/** Stores the credentials for a server and makes it the default. */
export async function saveSignIn(configFolder: string, server: string, signIn: StoredSignIn): Promise<void> {
  const stored = await loadCredentials(configFolder)
  const signIns = { ...stored.signIns, [server]: signIn }
  await writePrivateFile(credentialsPath(configFolder), { ...stored, server, signIns })
}

/** Replaces the credentials for a server, without changing the default. */
export async function updateSignIn(configFolder: string, server: string, signIn: StoredSignIn): Promise<void> {
  const stored = await loadCredentials(configFolder)
  await writePrivateFile(credentialsPath(configFolder), { ...stored, signIns: { ...stored.signIns, [server]: signIn } })
}

/** Removes the credentials for a server. Returns true if there were any. */
export async function removeSignIn(configFolder: string, server: string): Promise<boolean> {
  const stored = await loadCredentials(configFolder)
  const { [server]: removed, ...signIns } = stored.signIns
  if (removed === undefined) return false
  const { server: preferred, ...rest } = stored
  const kept = preferred === server || !preferred ? {} : { server: preferred }
  await writePrivateFile(credentialsPath(configFolder), { ...rest, signIns, ...kept })
  return true
}
