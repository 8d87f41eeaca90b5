import { describeVm, startVm, stopVm } from '@muster/local-vm/vm/lifecycle.ts'
import { findVm } from '@muster/local-vm/vm/vm-folder.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { presentVm } from '../../vm/present-vm.ts'
import { vmDeps } from '../../vm/vm-deps.ts'

interface StartOptions {
  readonly open: boolean
}

/** `muster vm start` and `muster vm stop` */
export function addVmStartAndStop(parent: Command, host: CommandHost): void {
  const on = parent
    .command('start')
    .description('Start a VM unless it is running, and show how to use it')
    .argument('<name>', 'VM name')
    .option('--no-open', 'Do not open a browser')
  on.action((name: string, options: StartOptions) => host.run(on, (deps) => start(deps, name, options)))
  const off = parent
    .command('stop')
    .description('Shut down a VM and keep its disk')
    .argument('<name>', 'VM name')
    .option('--now', 'Power off immediately, without a clean shutdown')
  off.action((name: string, { now = false }: { readonly now?: boolean }) =>
    host.run(off, (deps) => stop(deps, name, now)),
  )
}

async function start(deps: CliDeps, name: string, options: StartOptions): Promise<ExitCode> {
  const vm = await findVm(vmDeps(deps), name)
  deps.terminal.note(`Starting ${name} …`)
  await presentVm(deps, await startVm(vmDeps(deps), vm), options)
  return EXIT.done
}

async function stop(deps: CliDeps, name: string, isHard: boolean): Promise<ExitCode> {
  const vm = await findVm(vmDeps(deps), name)
  if (!isHard) deps.terminal.note(`Shutting down ${name} …`)
  await stopVm(vmDeps(deps), vm, isHard ? 'power-off' : 'shutdown')
  deps.terminal.print(`Stopped ${name}.`)
  deps.terminal.printJson(await describeVm(vmDeps(deps), vm))
  return EXIT.done
}
