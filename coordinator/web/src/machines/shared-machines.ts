import { admitGuests, letInBy, takeMachineOver } from '@muster/protocol/orders/guests.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { api } from '../api/api.ts'
import type { Owner } from '../orders/owner-query.ts'
import type { SharedKind } from '../sharing/shared-kind.ts'

const RIGHTS: SharedKind['rights'] = {
  read: 'They see its state, addresses and the name of its context, and how applies ended. They change nothing.',
  use: 'They also apply contexts to it, and so can do there all that root can. This browser signs their keys for the machine. Members of a group of your laboratory ask for that, and you let each of them in.',
  own: 'They can apply contexts now. As soon as they take it over, it obeys them alone, and you have nothing of it any more.',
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
    offer: 'Then it obeys your browsers and command lines, and nobody else. What is applied there stays.',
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
          throw new OrderError('unknown-client', 'The keys of this browser are not there yet', { hint: 'Try again.' })
        }
        await takeMachineOver(self.client, machineId)
      },
    },
  }
}
