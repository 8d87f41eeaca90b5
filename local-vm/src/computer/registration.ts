import { join } from 'node:path'
import type { MachineClient } from '@muster/protocol/api/machine-client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { ComputerPolicy } from '@muster/protocol/wire/orders/computers.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import type { VmDeps } from '../deps.ts'
import { REGISTRATION_FILE } from './listener.ts'
import { Registration } from './registration-schema.ts'

/** A file of its own, because the worker rewrites the registration. */
export const POLICY_FILE = 'policy.json'
const recovery = 'Move it out of the folder, and run "muster vm register" again.'
const REGISTRATION_FORMAT = storedFormat('local-vm/registration', Registration, { recovery })
const POLICY_FORMAT = storedFormat('local-vm/policy', ComputerPolicy, { recovery })

/** The folder with everything about this computer's registration, or a path in it. */
export function computerPath({ environment }: Pick<VmDeps, 'environment'>, ...names: readonly string[]): string {
  return join(environment.stateFolder, 'computer', ...names)
}

/** Undefined if this computer is not registered. @throws {OperationError} bad-credentials-file */
export function readRegistration(deps: VmDeps): Promise<Registration | undefined> {
  return readPrivateFile(computerPath(deps, REGISTRATION_FILE), REGISTRATION_FORMAT)
}

/** Replaces the registration atomically. */
export function writeRegistration(deps: VmDeps, registration: Registration): Promise<void> {
  return writePrivateFile(computerPath(deps, REGISTRATION_FILE), registration)
}

/** Undefined if the owner has allowed nothing. @throws {OperationError} bad-credentials-file */
export function readPolicy(deps: VmDeps): Promise<ComputerPolicy | undefined> {
  return readPrivateFile(computerPath(deps, POLICY_FILE), POLICY_FORMAT)
}

/** The API that this computer's token gives access to. */
export function machinesApiOf(deps: VmDeps, { server, token }: Registration): MachineClient['machines'] {
  return deps.connect(server, new Secret(token)).machines
}
