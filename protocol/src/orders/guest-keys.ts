import { decodeBase64url } from '../encoding/bytes.ts'
import { MachineKeys } from '../wire/accounts/keyring.ts'
import { isProvenGroup } from '../wire/accounts/sharing.ts'
import type { Machine } from '../wire/machines/machines.ts'
import { OrderError } from './order-error.ts'
import { readStatement } from './statement.ts'

/** The fields of a machine that a client needs in order to send it orders. */
export type KeyedMachine = Pick<Machine, 'id' | 'keys' | 'owner' | 'admitted' | 'through'>

/** The error for accepting a transfer that the owner has not signed yet. */
export function transferNotProposed(owner = 'its owner'): OrderError {
  return new OrderError('unknown-machine', `${owner} has not signed the transfer of this machine to you yet`, {
    hint: `Ask ${owner} to start the transfer again: muster machine share MACHINE YOU --to own`,
  })
}

/**
 * The keys of another user's machine, as provided by the coordinator.
 *
 * @throws {OrderError} unknown-machine, unknown-client
 */
export function keysForGuest(machine: KeyedMachine, owner: string, signingKey: string): MachineKeys {
  const { id, keys, admitted, through = '' } = machine
  if (keys === undefined) {
    throw new OrderError('unknown-machine', `${owner} has given you read-only access to this machine`, {
      hint: `Ask ${owner} for permission to use it.`,
    })
  }
  const { value } = readStatement('machine-keys', MachineKeys, decodeBase64url(keys))
  if (admitted?.includes(signingKey) === true && value.machineId === id) return value
  throw new OrderError('unknown-client', `${owner} has not admitted this browser or CLI yet`, {
    hint: isProvenGroup(through)
      ? 'Request access: muster machine request-access OWNER/NAME'
      : `Ask ${owner} to admit you on the machine's page. Your key starts with ${signingKey.slice(0, 8)}.`,
  })
}
