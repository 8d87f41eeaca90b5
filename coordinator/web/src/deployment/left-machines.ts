import type { CloudEnding, DeployedCloud } from '@muster/protocol/wire/deployments.ts'

/** How far a cloud is with ending the machines of a cluster. `silent` its agent does not answer, so that nobody knows */
export type EndingState = CloudEnding | 'silent'

/** What to say of a cloud where nothing of a cluster is to be left. */
export function endingStateOf({ ending = 'waiting', isOnline }: DeployedCloud): EndingState {
  return ending === 'waiting' && !isOnline ? 'silent' : ending
}
