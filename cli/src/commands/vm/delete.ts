import { rm } from 'node:fs/promises'
import { deleteVm } from '@muster/local-vm/vm/lifecycle.ts'
import { findUnusedImages } from '@muster/local-vm/vm/unused-images.ts'
import { findVm } from '@muster/local-vm/vm/vm-folder.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { vmDeps } from '../../vm/vm-deps.ts'

/** `muster vm delete` */
export function addVmDelete(parent: Command, host: CommandHost): void {
  const command = parent
    .command('delete')
    .description('Delete a local VM and its disk, and remove it from your account')
    .argument('[name]', 'VM name')
    .option('--unused-images', 'Instead, delete the downloaded images that no local VM uses')
    .option('-y, --yes', 'Skip the confirmation prompt')
  command.action((name: string | undefined, { yes = false, unusedImages = false }) =>
    host.run(command, async (deps) => {
      if (unusedImages === (name !== undefined))
        throw new CliError('usage', "Give either a VM's name or --unused-images", { hint: 'See "muster vm list".' })
      return await (name === undefined ? removeImages(deps, yes) : remove(deps, name, yes))
    }),
  )
}

async function remove(deps: CliDeps, name: string, isSure: boolean): Promise<ExitCode> {
  const vm = await findVm(vmDeps(deps), name)
  const prompt = `Delete ${name} and everything on its disk?${vm.record.folders.length === 0 ? '' : ' Shared folders stay.'}`
  if (!isSure && !(await deps.terminal.confirm(prompt, deps.signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  const isForgotten = await deleteVm(vmDeps(deps), vm)
  deps.terminal.print(`Deleted ${name}.`)
  const unused = await findUnusedImages(deps).catch(() => [])
  if (unused.length > 0) deps.terminal.note('"muster vm delete --unused-images" frees more space.')
  deps.terminal.printJson({ name, isForgotten })
  return EXIT.done
}

/** `muster vm delete --unused-images`. @throws {CliError} declined */
export async function removeImages(deps: CliDeps, isSure: boolean): Promise<ExitCode> {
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
