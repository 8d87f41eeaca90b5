import { MachineId } from '@muster/protocol/wire/machines/machines.ts'
import type { SharedKind } from '../sharing/kind.ts'
import type { StoredMachine } from '../store/machines/machines.ts'

/** Sharing of machines. To apply contexts, a user also needs a key that the owner has signed: see `guests.ts`. */
export const SHARED_MACHINES: SharedKind<StoredMachine> = {
  path: '/machines',
  idSchema: MachineId,
  scopes: { read: 'machines:read', write: 'machines:write' },
  refuse: async (right) =>
    right === 'edit' ? 'Machines cannot be shared with "edit". Choose "use" to allow applying contexts.' : undefined,
  find: (read, access, id) => read.machines.find(access, id),
  // Sharing again resets an earlier decline.
  afterShare: (tx, { id }, audience) => tx.machineAccess.endRequests(id, [audience]),
}
