import { volumeNamesOf } from '@muster/clusters/definition/volumes.ts'
import { CloudOrderError } from '@muster/clusters/operations/cloud-machines.ts'
import { volumeInUseError } from '@muster/clusters/operations/volumes.ts'
import type { VolumeDeployment } from './desired-volumes.ts'
import { desiredFor, type VolumeInputs, type VolumeState } from './next-volumes.ts'
import { attachmentTo, type VolumeRecord } from './volume-record.ts'

/**
 * Explains why an order to delete a volume is refused. Its owner must first take it from its cluster. The cloud's owner
 * cannot change a guest's cluster, so she must only delete the machines that have it.
 */
export function whyNotDeletable(
  state: VolumeState,
  record: VolumeRecord,
  by: 'owner' | 'cloud-owner',
  inputs: VolumeInputs & { deploymentOf(cluster: string): VolumeDeployment | undefined },
): CloudOrderError | undefined {
  const { name, phase, volume } = record
  if (phase === 'lost' || phase === 'deleting') return undefined
  const refuse = (message: string, hint: string) => new CloudOrderError('not-possible', message, { hint })
  if (volume === undefined || phase === 'found') {
    return refuse(`The cloud has not confirmed that ${name} exists`, 'Try again in a few minutes.')
  }
  // After the journal was lost, this may be the head of a cluster whose deployment has yet to arrive.
  for (const { call, tries } of state.work.get(record.id)?.attempts ?? []) {
    if (call.type === 'check' && tries > 0 && attachmentTo(record, call.instance) !== undefined)
      return refuse(
        `${name} is attached to instance ${call.instance}`,
        'Detach it at the provider, or delete that instance.',
      )
  }
  const machines = volume.attachments.flatMap(({ instance }) => inputs.instances.get(instance) ?? [])
  if (by === 'cloud-owner') {
    const hint =
      'Revoke the access with "muster unshare cloud", and delete what is left with "muster machine delete --cloud".'
    return machines[0] && refuse(`${name} is attached to ${machines[0].name}`, hint)
  }
  const desired = desiredFor(record, state, inputs)
  // Deleting a broken volume is the only way to get a new one under its name.
  if (desired !== undefined && (volume.state !== 'failed' || machines.length > 0)) {
    return volumeInUseError(name, desired.cluster.name)
  }
  const user = machines.find(({ cluster }) => {
    const deployment = inputs.deploymentOf(cluster)
    return deployment === undefined || volumeNamesOf(deployment.name, deployment.definition).includes(name)
  })
  return user && refuse(`${name} is still attached to ${user.name}`, 'Try again once that machine is deleted.')
}
