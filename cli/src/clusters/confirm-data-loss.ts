import { type DataLoss, formatDataLoss, requireConfirmed } from '@muster/clusters/operations/data-loss.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { CliDeps } from '../deps.ts'

/** The flags that decide whether data may be destroyed. */
export interface DataFlags {
  readonly deleteData?: boolean | undefined
  /** Rules out prompts, but confirms no loss of data. */
  readonly yes?: boolean | undefined
}

/** Adds `--delete-data` to a command that can destroy the disk of a stateful machine. */
export function addDeleteData(
  command: Command,
  description = 'Confirm that the disks of stateful machines are destroyed',
): Command {
  return command.option('--delete-data', description)
}

/** Formats one line for each machine whose data is lost. */
export function dataLossLines(losses: readonly DataLoss[]): readonly string[] {
  return losses.map((loss) => `Data loss: ${printable(formatDataLoss(loss))}`)
}

/**
 * Shows which data a command destroys, and gets the user's confirmation from `--delete-data` or a prompt of its own.
 *
 * @returns the machines to sign as `deleteData`
 * @throws {DeployError} data-loss - no prompt is possible; {CliError} declined
 */
export async function confirmDataLoss(
  { terminal, signal }: CliDeps,
  losses: readonly DataLoss[],
  { deleteData, yes }: DataFlags,
): Promise<ClusterSlot[]> {
  if (losses.length === 0) return []
  terminal.note(dataLossLines(losses).join('\n'))
  const machines = losses.map(({ machine }) => machine)
  if (deleteData === true) return machines
  if (yes === true) requireConfirmed(losses)
  const isConfirmed = await terminal
    .confirm('Give up this data? This cannot be undone.', signal)
    .catch((error: unknown) => {
      if (error instanceof CliError && error.code === 'not-interactive') requireConfirmed(losses)
      throw error
    })
  if (!isConfirmed) throw new CliError('declined', 'Nothing was changed')
  return machines
}
