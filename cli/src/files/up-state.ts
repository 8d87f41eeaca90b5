import { join } from 'node:path'
import { isLocked, withFileLock } from '@muster/runtime/workstation/file-lock.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'
import type { CliDeps } from '../deps.ts'

const Settings = Type.Record(Type.String(), Type.String())

/** Validates a `SavedCloud`. */
export const SavedCloud = Type.Object({
  /** The gateway's ID. It is saved before anything is created, and kept after `down` to find the volumes again. */
  gateway: Type.String(),
  /** `OpenAccount.identity`. */
  identity: Type.String(),
  /** The file of `--credentials`, and the settings of `--set`. */
  credentials: Type.Optional(Type.String()),
  overrides: Settings,
  sshFrom: Type.Array(Type.String()),
  mayCopyCredential: Type.Boolean(),
  hasCoordinator: Type.Boolean(),
  /** False once `down` has verified that the gateway is gone. */
  isUp: Type.Boolean(),
})

const SavedCluster = Type.Object({
  /** Absolute path of its definition. */
  file: Type.String(),
  clouds: Type.Array(Type.String()),
})

const UpState = Type.Object({
  version: Type.Literal(1),
  clouds: Type.Record(Type.String(), SavedCloud),
  clusters: Type.Record(Type.String(), SavedCluster),
})

/** The choices that `muster up` has made for one cloud. */
export type SavedCloud = Static<typeof SavedCloud>
/** What `muster up` remembers on this computer. Resources are not in it: the tags in the clouds identify those. */
export type UpState = Static<typeof UpState>

/** Loads the state, which is empty at first. @throws {CliError} bad-credentials-file */
export async function loadUpState(deps: CliDeps): Promise<UpState> {
  const remedy = 'Delete the file. Muster finds your gateways by their tags in the cloud.'
  return (await readPrivateFile(pathOf(deps), UpState, remedy)) ?? { version: 1, clouds: {}, clusters: {} }
}

/** Changes the state atomically. */
export async function updateUpState(deps: CliDeps, change: (state: UpState) => UpState): Promise<void> {
  await writePrivateFile(pathOf(deps), change(await loadUpState(deps)))
}

/** Runs `work` while no other `up` or `down` runs on this computer. Two at once would each create a gateway. */
export function withUpLock<T>(deps: CliDeps, work: () => Promise<T>): Promise<T> {
  if (isLocked(pathOf(deps)))
    deps.terminal.note('Waiting for another "muster up" or "muster down". If it was killed, this takes 10 seconds.')
  return withFileLock(pathOf(deps), work, deps.signal)
}

/** Looks up a name that comes from the user, such as `constructor`, in a record of the state. */
export function entryOf<T>(record: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined
}

function pathOf({ environment }: CliDeps): string {
  return join(environment.configFolder, 'up.json')
}
