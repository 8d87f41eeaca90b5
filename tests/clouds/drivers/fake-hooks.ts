import type { PlayedMachines } from '../fakes/fake-machines.ts'
import type { CloudBed } from './conformance.ts'

/**
 * The hooks of the conformance suite that all fake clouds implement alike.
 *
 * @param stoppedStates - the cloud's states for a machine that has stopped without the driver
 * @param refusal - matches the cloud's refusal to delete a protected machine
 */
export function fakeHooks<T>(
  server: PlayedMachines<T>,
  stoppedStates: readonly string[],
  refusal: RegExp,
): Pick<CloudBed, 'bootOf' | 'interruptions' | 'protection'> {
  const stopAs = (state: string) => async (id: string) => server.stop(server.require(id), state)
  return {
    bootOf: async (id) => server.require(id).boots,
    interruptions: Object.fromEntries(stoppedStates.map((state) => [state, stopAs(state)])),
    protection: {
      message: refusal,
      set: async (id, isProtected) => Object.assign(server.require(id), { isProtected }),
    },
  }
}
