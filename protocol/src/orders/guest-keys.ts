import { decodeBase64url } from '../encoding/bytes.ts'
import { MachineKeys } from '../wire/keyring.ts'
import type { Machine } from '../wire/machines.ts'
import { isProvenGroup } from '../wire/sharing.ts'
import { OrderError } from './order-error.ts'
import { readStatement } from './statement.ts'

/** What a client has to know of a machine to speak with it. */
export type KeyedMachine = Pick<Machine, 'id' | 'keys' | 'owner' | 'admitted' | 'through'>

/** The error when nobody can take a machine over yet. */
export function notOffered(owner = 'its owner'): OrderError {
  return new OrderError('unknown-machine', `${owner} has not signed yet that you may take this machine over`, {
    hint: `Ask ${owner} to offer it to you again: muster machine share MACHINE YOU --to own`,
  })
}

/** Keys of a machine of somebody else, as the coordinator tells them. @throws {OrderError} unknown-machine, unknown-client */
export function keysForGuest(machine: KeyedMachine, owner: string, signingKey: string): MachineKeys {
  const { id, keys, admitted, through = '' } = machine
  if (keys === undefined) {
    throw new OrderError('unknown-machine', `${owner} lets you see this machine, and not change it`, {
      hint: `Ask ${owner} for the right to use it.`,
    })
  }
  const { value } = readStatement('machine-keys', MachineKeys, decodeBase64url(keys))
  if (admitted?.includes(signingKey) === true && value.machineId === id) return value
  throw new OrderError('unknown-client', `${owner} has not let this browser or command line in yet`, {
    hint: isProvenGroup(through)
      ? 'Ask for it: muster machine ask OWNER/NAME'
      : `Ask ${owner} to open the page of the machine and let you in. Your key begins with ${signingKey.slice(0, 8)}.`,
  })
}
