import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { runForwarder } from '@muster/local-vm/vm/forwarder.ts'
import { describeVm, hypervisorOf } from '@muster/local-vm/vm/lifecycle.ts'
import { findVm } from '@muster/local-vm/vm/vm-folder.ts'
import { sshEntryOf } from '@muster/local-vm/vm/vm-ssh.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { vmDeps } from '../../vm/vm-deps.ts'

/** `muster vm ssh`, and the hidden `muster vm forward`, which is a VM's background process. */
export function addVmSsh(parent: Command, host: CommandHost): void {
  const ssh = parent
    .command('ssh')
    .description('Log in to a local VM, or run a command in it')
    .argument('<name>', 'VM name')
    .argument('[command...]', 'Command to run; put -- before one that has options')
    .option('--root', 'Log in as root')
  ssh.action((name: string, command: readonly string[], { root = false }: { readonly root?: boolean }) =>
    host.run(ssh, (deps) => logIn(deps, name, command, root)),
  )
  const forward = parent.command('forward', { hidden: true }).argument('<name>').argument('<id>')
  forward.action((name: string, id: string) =>
    host.run(forward, async (deps) => {
      const vm = await findVm(vmDeps(deps), name)
      await runForwarder(vmDeps(deps), await hypervisorOf(vmDeps(deps), vm), vm, id, () =>
        deps.terminal.print('connected'),
      )
      return EXIT.done
    }),
  )
}

async function logIn(deps: CliDeps, name: string, command: readonly string[], isRoot: boolean): Promise<ExitCode> {
  const { childEnv, variables } = deps.environment
  const vm = await findVm(vmDeps(deps), name)
  const { state } = await describeVm(vmDeps(deps), vm)
  if (state === 'stopped' || state === 'paused')
    throw new CliError('vm-failed', `${name} is ${state}`, { hint: `Start it with "muster vm start ${name}".` })
  if (vm.record.stage === 'new')
    throw new CliError('vm-failed', `${name} has not finished its first boot`, {
      hint: 'Wait for its "muster vm run". If that has ended, repeat it.',
    })
  const args = ['-F', sshEntryOf(vmDeps(deps), name), '--', isRoot ? `root@${name}` : name, ...command]
  const child = spawn('ssh', args, {
    env: { ...childEnv, TERM: variables['TERM'] },
    stdio: 'inherit',
    signal: deps.signal,
  })
  const [exitCode] = await once(child, 'exit')
  return exitCode ?? EXIT.failed
}
