import {
  deleteVolume,
  isInUse,
  type ListedVolume,
  mayHaveData,
  selectVolume,
  volumeInUseError,
} from '@muster/clusters/operations/volumes.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError, isAbort } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { openOwnerClient } from '../../auth/owner-client.ts'
import { confirmVolumeLoss, fetchVolumes } from '../../clouds/volumes.ts'
import { addDeleteData } from '../../clusters/confirm-data-loss.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { findVolumeSource, type VolumeSourceFlags } from '../../up/volume-source.ts'
import { addAccountFlags } from '../up.ts'

interface DeleteOptions extends VolumeSourceFlags {
  readonly deleteData?: boolean
  readonly yes?: boolean
  readonly wait?: boolean
}

const POLL_INTERVAL_MS = 1_000
const WAIT_TIMEOUT_MS = 600_000

const EXAMPLES = `
Examples:
  muster volume delete lab.home                       # Prompt, then wait until the cloud confirms that it is gone
  muster volume delete lab.home --delete-data         # In a script
  muster volume delete alice/lab.home --delete-data   # A guest's volume in your cloud

A volume that a cluster uses cannot be deleted. The order is signed locally and verified by the cloud agent.
After "muster down", the volume is deleted with your cloud credentials instead.`

/** `muster volume delete` */
export function addVolumeDelete(parent: Command, host: CommandHost): void {
  const command = addDeleteData(parent.command('delete'), 'Confirm that all files on the volume are destroyed')
    .description('Delete a volume with all its files')
    .argument('<volume>', 'Name or ID, as listed by "muster volume list"')
    .option('--cloud <name>', 'Its cloud, if several have a volume with this name')
    .option('-y, --yes', 'Never prompt; the volume is still deleted only with --delete-data')
    .option('--no-wait', 'Return once the agent has accepted the order')
    .addHelpText('after', EXAMPLES)
  addAccountFlags(command)
  command.action((reference: string, options: DeleteOptions) =>
    host.run(command, (deps) => remove(deps, reference, options)),
  )
}

async function remove(deps: CliDeps, reference: string, options: DeleteOptions): Promise<ExitCode> {
  const { terminal, clock, signal } = deps
  const api = await findVolumeSource(deps, options)
  if (api === undefined)
    return await (await import('../../up/kept-volumes.ts')).deleteVolumeInCloud(deps, reference, options)
  const volume = selectVolume(await fetchVolumes(deps, api, options.cloud), reference)
  // The agent would refuse too, but only after the prompt.
  if (isInUse(volume)) throw volumeInUseError(volume.name, volume.cluster?.name ?? '')
  const client = await openOwnerClient(deps, api)
  const origin = `created by ${volume.user ?? (volume.isOwn ? 'you' : volume.account)} on ${formatTime(volume.createdAt)}`
  if (mayHaveData(volume)) await confirmVolumeLoss(deps, { ...volume, origin }, options)
  await deleteVolume(client, volume, clock.now(), signal)
  const isGone = options.wait !== false
  if (isGone) await waitUntilGone(deps, api, volume)
  const name = printable(`${volume.reference} in ${volume.cloud}`)
  terminal.print(
    isGone ? `Deleted volume ${name}.` : `Deleting volume ${name}. Check progress with "muster volume list".`,
  )
  terminal.printJson({ volume, isGone })
  return EXIT.done
}

/** The agent reports a volume until the cloud confirms that it is gone. @throws {CliError} agent-silent */
async function waitUntilGone(
  deps: CliDeps,
  api: ApiClient,
  { id, cloudId, reference, isOwn }: ListedVolume,
): Promise<void> {
  const { terminal, clock, signal } = deps
  const deadline = clock.monotonic() + stretched(clock, WAIT_TIMEOUT_MS)
  const hint = 'The agent keeps trying. Check progress with "muster volume list".'
  terminal.note('Waiting for the cloud to confirm the deletion.')
  try {
    for (;;) {
      const { report } = await api.clouds.get(cloudId, { signal })
      const volume = report?.volumes?.find((one) => one.id === id)
      // A guest whose cluster needs the volume still sees it, as lost.
      if (report !== undefined && (volume === undefined || (volume.state === 'lost' && !isOwn))) return
      const problem = volume?.state === 'deleting' ? volume.problem : undefined
      if (problem !== undefined || clock.monotonic() >= deadline) {
        throw new CliError('agent-silent', printable(`${reference} ${problem ?? 'is not gone yet'}`), { hint })
      }
      await clock.sleep(POLL_INTERVAL_MS, signal)
    }
  } catch (error) {
    if (isAbort(error)) terminal.note(hint)
    throw error
  }
}
