import { rm } from 'node:fs/promises'
import { findUnusedImages } from '@muster/local-vm/vm/unused-images.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster vm prune` */
export function addVmPrune(parent: Command, host: CommandHost): void {
  const command = parent
    .command('prune')
    .description('Delete the downloaded images that no local VM or cluster uses')
    .option('-y, --yes', 'Skip the confirmation prompt')
  command.action(({ yes = false }: { readonly yes?: boolean }) => host.run(command, (deps) => prune(deps, yes)))
}

async function prune(deps: CliDeps, isSure: boolean): Promise<ExitCode> {
  const { terminal, signal } = deps
  const shown = await findUnusedImages(deps)
  for (const { path, sizeBytes } of shown) terminal.note(`${path} (${formatBytes(sizeBytes)})`)
  if (
    shown.length > 0 &&
    !isSure &&
    !(await terminal.confirm('Delete these? A new VM downloads its image again.', signal))
  )
    throw new CliError('declined', 'Nothing was changed')
  // A VM may have been created while the prompt was open.
  const deleted = (await findUnusedImages(deps)).filter((image) => shown.some(({ path }) => path === image.path))
  for (const { path } of deleted) await rm(path, { force: true })
  const freed = deleted.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  terminal.print(deleted.length === 0 ? 'There are no unused images.' : `Freed ${formatBytes(freed)}.`)
  terminal.printJson({ deleted })
  return EXIT.done
}
