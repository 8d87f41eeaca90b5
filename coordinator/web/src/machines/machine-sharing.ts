import { admitGuests, admittedByShare, takeMachineOver } from '@muster/protocol/orders/guests.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { api } from '../api/api.ts'
import type { Owner } from '../orders/owner-query.ts'
import type { SharedKind } from '../sharing/shared-kind.ts'

const RIGHTS: SharedKind['rights'] = {
  read: 'They can view its state, addresses, context name and apply results. They cannot make changes.',
  use: 'They can also apply contexts, which is equivalent to root access. This browser signs their keys so that the machine trusts them. Members of an identity provider group must request access, and you approve each one.',
  own: 'They can apply contexts now. Once they accept the transfer, the machine trusts only them and you lose access.',
}

/**
 * Sharing configuration for machines. Users with the `use` right also need their keys signed by the owner, which this
 * browser does.
 *
 * @param isOwn - whether the current user owns the machine
 */
export function sharedMachines(self: Owner | undefined, isOwn: boolean): SharedKind {
  const { shares } = api.machines
  const update = async (machineId: string, name: string | undefined) => {
    if (self !== undefined) await admitGuests(self.client, machineId, admittedByShare(name))
  }
  return {
    subject: 'machines',
    defaultRight: 'read',
    rights: RIGHTS,
    transferNote: 'If you accept, the machine trusts only your browsers and CLIs. Its current configuration is kept.',
    api: {
      ...shares,
      async set(machineId, share, options) {
        await shares.set(machineId, share, options)
        await update(machineId, share.with)
      },
      async end(machineId, name, options) {
        await shares.end(machineId, name, options)
        // Only the owner can update the signed keys. Other users just give up their share.
        if (isOwn) await update(machineId, undefined)
      },
      async takeOver(machineId) {
        if (self === undefined) {
          throw new OrderError('unknown-client', 'This browser’s keys have not loaded yet', { hint: 'Try again.' })
        }
        await takeMachineOver(self.client, machineId)
      },
    },
  }
}
