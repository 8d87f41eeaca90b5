import { createNotifier } from '@muster/runtime/async/notifier.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Membership } from '../cluster/membership.ts'
import type { FollowQueue } from './queue-follower.ts'

/** This machine's mesh and node. */
export type ClusterSession = NonNullable<ReturnType<Membership['session']>>

/** Dependencies of `createDemandService`. */
export interface DemandDeps {
  readonly clock: Clock
  readonly log: Log
  readonly membership: Pick<Membership, 'session' | 'onChange'>
}

/** Runs the autoscaler if this machine is the head. Other machines never load its code. */
export function createDemandService({ clock, log, membership }: DemandDeps): Service {
  const loadFollower = async (): Promise<FollowQueue> => {
    const { openQueueFollower } = await import('./open-queue-follower.ts')
    return openQueueFollower(clock, log)
  }
  return {
    name: 'demand',
    async run({ signal, ready }) {
      const changed = createNotifier()
      const stop = membership.onChange(changed.notify)
      let follow: FollowQueue | undefined
      ready()
      try {
        while (!signal.aborted) {
          const session = membership.session()
          if (session === undefined || !hasQueue(session)) await changed.next(signal)
          else {
            follow ??= await loadFollower()
            const { pollMs } = await follow(session, signal)
            await clock.sleep(pollMs, signal)
          }
        }
      } catch (error) {
        if (!signal.aborted) throw error
      } finally {
        stop()
      }
    },
  }
}

function hasQueue({ mesh }: ClusterSession): boolean {
  const own = mesh.membership()?.slot.service
  const isOwner = mesh.definition()?.services.some(({ name, ownsDemand }) => name === own && ownsDemand)
  return isOwner === true && mesh.phase().phase === 'member'
}
