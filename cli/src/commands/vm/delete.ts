import { deleteVm } from '@muster/local-vm/vm/lifecycle.ts'
import { findUnusedImages } from '@muster/local-vm/vm/unused-images.ts'
import { findVm } from '@muster/local-vm/vm/vm-folder.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { vmDeps } from '../../vm/vm-deps.ts'

/** `muster vm delete` */
export function addVmDelete(parent: Command, host: CommandHost): void {
  const command = parent
    .command('delete')
    .description('Delete a local VM and its disk, and remove it from your account')
    .argument('<name>', 'VM name')
    .option('-y, --yes', 'Skip the confirmation prompt')
  command.action((name: string, { yes = false }: { readonly yes?: boolean }) =>
    host.run(command, (deps) => remove(deps, name, yes)),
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
  if (unused.length > 0) deps.terminal.note('"muster vm prune" also deletes the images that no VM uses.')
  deps.terminal.printJson({ name, isForgotten })
  return EXIT.done
}
