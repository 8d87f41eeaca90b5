import { admitGuests, letInBy, takeMachineOver } from '@muster/protocol/orders/guests.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { api } from '../api/api.ts'
import type { Owner } from '../orders/owner-query.ts'
import type { SharedKind } from '../sharing/shared-kind.ts'

const RIGHTS: SharedKind['rights'] = {
  read: 'They can view its state, addresses, context name and apply results. They cannot make changes.',
  use: 'They can also apply contexts, which is equivalent to root access. This browser signs their keys for the machine. Members of an identity provider group must request access, and you approve each one.',
  own: 'They can apply contexts now. Once they accept the transfer, the machine trusts only them and you lose access.',
}

/**
 * How machines are shared: whoever may use one also needs a key that its owner has signed, which this browser does.
 *
 * @param isOwn - the account is the owner
 */
export function sharedMachines(self: Owner | undefined, isOwn: boolean): SharedKind {
  const { shares } = api.machines
  const update = async (machineId: string, name: string | undefined) => {
    if (self !== undefined) await admitGuests(self.client, machineId, letInBy(name))
  }
  return {
    subject: 'machines',
    usualRight: 'read',
    rights: RIGHTS,
    offer: 'If you accept, the machine trusts only your browsers and CLIs. Its current configuration is kept.',
    api: {
      ...shares,
      async set(machineId, share, options) {
        await shares.set(machineId, share, options)
        await update(machineId, share.with)
      },
      async end(machineId, name, options) {
        await shares.end(machineId, name, options)
        // Others give a machine back; their keys are the owner's business.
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
