import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'
import { sshCommand } from '../../vm/format-vm.ts'
import { isOn } from '../../vm/run-vm.ts'
import { listVms } from '../../vm/vm-folder.ts'

/** `muster vm list` */
export function addVmList(parent: Command, host: CommandHost): void {
  const command = parent.command('list').description('List local VMs')
  command.action(() => host.run(command, list))
}

async function list(deps: CliDeps): Promise<ExitCode> {
  const vms = await Promise.all(
    (await listVms(deps)).map(async (vm) => {
      const { name, context, cpus, memoryMiB } = vm.record
      return { name, context, cpus, memoryMiB, isOn: await isOn(vm), ssh: sshCommand(vm) }
    }),
  )
  const { terminal } = deps
  const rows = vms.map((vm) => [vm.name, vm.isOn ? 'on' : 'off', vm.context, `${vm.cpus}`, `${vm.memoryMiB} MiB`])
  const table = formatTable(terminal, ['NAME', 'POWER', 'CONTEXT', 'CPUS', 'MEMORY'], rows)
  terminal.print(rows.length === 0 ? 'No virtual machines.' : table)
  for (const { ssh } of vms.filter((vm) => vm.isOn)) terminal.note(`Log in: ${ssh}`)
  terminal.printJson({ vms })
  return EXIT.done
}
