import { formatVolumeCost } from '@muster/clusters/costs/volume-costs.ts'
import { isStored, volumeTable } from '@muster/clusters/operations/volumes.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { fetchVolumes } from '../../clouds/volumes.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'
import { findVolumeSource, type VolumeSourceFlags } from '../../up/volume-source.ts'
import { addAccountFlags } from '../up.ts'

/** `muster volume list` */
export function addVolumeList(parent: Command, host: CommandHost): void {
  const command = parent
    .command('list')
    .description("List your volumes with their cost, and your guests' volumes in your clouds")
    .option('--cloud <name>', 'Only the volumes in this cloud')
  addAccountFlags(command)
  command.action((flags: VolumeSourceFlags) => host.run(command, (deps) => list(deps, flags)))
}

async function list(deps: CliDeps, flags: VolumeSourceFlags): Promise<ExitCode> {
  const { terminal } = deps
  const api = await findVolumeSource(deps, flags)
  if (api === undefined) return await (await import('../../up/kept-volumes.ts')).listVolumesInCloud(deps, flags)
  const volumes = await fetchVolumes(deps, api, flags.cloud)
  terminal.print(volumes.length === 0 ? 'No volumes.' : formatTable(terminal, ...volumeTable(volumes)))
  if (volumes.some(isStored)) terminal.note(`Total: ${formatVolumeCost(volumes.filter(isStored))}.`)
  for (const { reference, problem } of volumes)
    if (problem !== undefined) terminal.warn(printable(`${reference} ${problem}`))
  terminal.printJson({ volumes })
  return EXIT.done
}
