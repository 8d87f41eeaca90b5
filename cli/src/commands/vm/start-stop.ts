import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { sshCommand } from '../../vm/format-vm.ts'
import { isOn, startVm, stopVm } from '../../vm/run-vm.ts'
import { findVm } from '../../vm/vm-folder.ts'

/** `muster vm start` and `muster vm stop` */
export function addVmStartAndStop(parent: Command, host: CommandHost): void {
  const on = parent.command('start').description('Start a stopped VM').argument('<name>', 'VM name')
  on.action((name: string) => host.run(on, (deps) => start(deps, name)))
  const off = parent
    .command('stop')
    .description('Shut down a VM and keep its disk')
    .argument('<name>', 'VM name')
    .option('--now', 'Power off immediately, without a clean shutdown')
  off.action((name: string, { now = false }: { readonly now?: boolean }) =>
    host.run(off, (deps) => stop(deps, name, now)),
  )
}

async function start(deps: CliDeps, name: string): Promise<ExitCode> {
  const vm = await findVm(deps, name)
  if (await isOn(vm)) throw new CliError('usage', `${name} is already running`, { hint: `Log in: ${sshCommand(vm)}` })
  await startVm(deps, vm)
  deps.terminal.print(`Started ${name}. Once it has booted, log in with: ${sshCommand(vm)}`)
  deps.terminal.printJson({ name, isOn: true, ssh: sshCommand(vm) })
  return EXIT.done
}

async function stop(deps: CliDeps, name: string, isHard: boolean): Promise<ExitCode> {
  const vm = await findVm(deps, name)
  if (!isHard) deps.terminal.note(`Shutting down ${name} …`)
  await stopVm(deps, vm, isHard)
  deps.terminal.print(`Stopped ${name}.`)
  deps.terminal.printJson({ name, isOn: false })
  return EXIT.done
}
