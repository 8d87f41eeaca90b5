import { sshConfigOf } from './run-vm.ts'
import type { Vm } from './vm-folder.ts'

/** Returns the SSH command for logging in as root with the VM's generated key. */
export function sshCommand(vm: Vm): string {
  return `ssh -F ${quoted(sshConfigOf(vm))} ${vm.record.name}`
}

/** Formats usage hints for a running VM. */
export function formatUsageHints(vm: Vm): string {
  const { name } = vm.record
  return [
    `  Log in:          ${sshCommand(vm)}`,
    '  Forward a port:  add -L 8888:localhost:8888',
    `  Stop:            muster vm stop ${name}`,
    `  Delete:          muster vm delete ${name}`,
  ].join('\n')
}

function quoted(path: string): string {
  return /^[\w./@%+,:=-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`
}
