import type { CloudEnding, DeployedCloud } from '@muster/protocol/wire/clusters/deployments.ts'

/**
 * Progress of terminating a cluster's machines in one cloud. `silent` means that the agent is offline, so the progress
 * is unknown.
 */
export type EndingState = CloudEnding | 'silent'

/** Returns the termination progress for a cloud that the cluster is leaving. */
export function endingStateOf({ ending = 'waiting', isOnline }: DeployedCloud): EndingState {
  return ending === 'waiting' && !isOnline ? 'silent' : ending
}
