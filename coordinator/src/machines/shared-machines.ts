import { MachineId } from '@muster/protocol/wire/machines.ts'
import type { SharedKind } from '../sharing/kind.ts'
import type { StoredMachine } from '../store/machines.ts'

/** How machines are shared. To apply contexts there, people also need a key that the owner has signed: see `guests.ts`. */
export const SHARED_MACHINES: SharedKind<StoredMachine> = {
  path: '/machines',
  idSchema: MachineId,
  scopes: { read: 'machines:read', write: 'machines:write' },
  refuse: async (right) =>
    right === 'edit' ? 'A machine has no versions to edit. Choose "use" to let them apply contexts.' : undefined,
  find: (read, access, id) => read.machines.find(access, id),
  // Whoever was declined before waits again.
  afterShare: (tx, { id }, audience) => tx.machineAccess.endRequests(id, [audience]),
}
