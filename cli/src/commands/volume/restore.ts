import { resolve } from 'node:path'
import { volumeNameOf } from '@muster/clusters/definition/volumes.ts'
import { requireDeployed } from '@muster/clusters/deploy/revise-deployment.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Command, Option } from 'commander'
import type { ClusterControl } from '../../clusters/cluster-control.ts'
import { openCluster } from '../../clusters/cluster-control.ts'
import { findSshTarget } from '../../clusters/ssh-target.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { type BackedUpVolume, listSnapshots, restoreSnapshot, type Snapshot } from '../../ssh/volume-backups.ts'
import { formatTable } from '../../terminal/table.ts'

interface Flags {
  readonly list?: boolean
  readonly snapshot?: string
  readonly user?: string
  readonly identity?: string
  readonly yes?: boolean
}

/** restic abbreviates IDs to this length. */
const SHORT_ID_LENGTH = 8

const HELP = `
Examples:
  muster volume restore lab home                       # The newest backup, after a prompt
  muster volume restore lab home --list
  muster volume restore lab home --snapshot 4f2a91c0

To restore into a new cluster or another cloud, first deploy it with the same "backup" and the same secrets.
The command logs in over ssh, as a user who is an admin. The files that it replaces are kept in a folder on the volume.`

/** `muster volume restore` */
export function addVolumeRestore(parent: Command, host: CommandHost): void {
  const command = parent
    .command('restore')
    .description('Restore a volume from a backup')
    .argument('<cluster>', 'Cluster name; OWNER/NAME for one that you co-administer')
    .argument('<volume>', "The volume's name in the cluster's definition")
    .addOption(new Option('--list', 'List the backups, and change nothing').conflicts('snapshot'))
    .option('--snapshot <id>', 'The backup to restore (default: the newest)')
    .option('--user <name>', 'User to log in as (default: you)')
    .option('--identity <file>', 'Private key to log in with (default: the matching one in ~/.ssh)')
    .option('-y, --yes', 'Replace the files without a prompt')
    .addHelpText('after', HELP)
  command.action((cluster: string, name: string, flags: Flags) =>
    host.run(command, async (deps) => {
      const find = (control: ClusterControl) => findVolume(deps, control, { reference: cluster, name }, flags)
      return await restore(deps, await find(await openCluster(deps, cluster)), flags)
    }),
  )
}

/** @throws {CliError} not-found; as `findSshTarget` */
async function findVolume(
  deps: CliDeps,
  control: ClusterControl,
  { reference, name }: Record<'reference' | 'name', string>,
  flags: Flags,
): Promise<BackedUpVolume> {
  const { cluster } = control
  const { definition } = requireDeployed(await control.verified())
  const all = definition.services.flatMap(({ name: service, volumes = [] }) =>
    volumes.filter(({ backup }) => backup !== undefined).map((volume) => ({ service, ...volume })),
  )
  const volume = all.find((one) => name === one.name || name === volumeNameOf(cluster.name, one))
  if (volume === undefined) {
    throw new CliError('not-found', `${cluster.name} has no volume "${name}" with backups`, {
      hint:
        all.length === 0
          ? 'Add "backup: { repository: URL }" to the volume, and deploy the cluster.'
          : `These have backups: ${all.map((one) => one.name).join(', ')}.`,
    })
  }
  const found = await findSshTarget(deps, control, reference, flags.user)
  const identity = flags.identity === undefined ? found.identity : resolve(flags.identity)
  return { service: volume.service, name: volume.name, target: { ...found, host: found.cluster, identity } }
}

/** Lists the backups of a volume, or restores one of them. @throws {CliError} declined, not-found */
export async function restore(deps: CliDeps, volume: BackedUpVolume, flags: Flags): Promise<ExitCode> {
  const { terminal, signal } = deps
  const snapshots = await listSnapshots(deps, volume)
  if (flags.list === true) {
    const rows = snapshots.map(({ id, time }) => [id.slice(0, SHORT_ID_LENGTH), time])
    terminal.print(rows.length === 0 ? 'No backups.' : formatTable(terminal, ['SNAPSHOT', 'TIME'], rows))
    terminal.printJson({ snapshots })
    return EXIT.done
  }
  const snapshot = selectSnapshot(snapshots, flags.snapshot)
  const prompt = `Replace the files on the volume ${volume.name} of ${volume.target.cluster}, and any job queue on it, with those from ${snapshot.time}?`
  if (flags.yes !== true && !(await terminal.confirm(prompt, signal)))
    throw new CliError('declined', 'Nothing was changed')
  const replacedFolder = await restoreSnapshot(deps, volume, snapshot)
  terminal.print(`Restored the backup from ${snapshot.time}.`)
  terminal.print(`The replaced files are in ${replacedFolder} on ${volume.service}-0. Delete it to free the space.`)
  terminal.printJson({ snapshot, replacedFolder })
  return EXIT.done
}

/** @throws {CliError} not-found */
function selectSnapshot(snapshots: readonly Snapshot[], prefix: string | undefined): Snapshot {
  const [snapshot, other] =
    prefix === undefined ? snapshots.slice(-1) : snapshots.filter(({ id }) => id.startsWith(prefix))
  if (snapshot !== undefined && other === undefined) return snapshot
  const message = prefix === undefined ? 'The repository has no backups' : `"${prefix}" does not identify one backup`
  throw new CliError('not-found', message, { hint: 'Add --list to see the backups.' })
}
