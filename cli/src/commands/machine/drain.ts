import { drainedMachinesAfter, findMachine } from '@muster/clusters/operations/drain-machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isAbort } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { ClusterControl } from '../../clusters/cluster-control.ts'
import { type AddressedMachines, MACHINE_ADDRESS, openMachines } from '../../clusters/machine-address.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

const EXAMPLES = `
Examples:
  muster machine drain lab/worker-cern-3 --wait   # Wait until its jobs have finished
  muster machine drain lab/worker-cern-0 lab/worker-aws-1

A drained machine finishes its running jobs and accepts no new ones. It is neither deleted nor replaced, even if you
power it off, but it is the first to go in a scale-down. Use "muster machine resume" to return it to service.`

/** Poll interval for `--wait`. */
const POLL_INTERVAL_MS = 2000

interface DrainFlags {
  readonly wait?: boolean
}

/** `muster machine drain` */
export function addMachineDrain(parent: Command, host: CommandHost): void {
  const command = parent
    .command('drain')
    .description('Stop scheduling jobs on machines, for example for maintenance')
    .argument('<machine...>', MACHINE_ADDRESS)
    .option('-w, --wait', 'Wait until all running jobs have finished')
    .addHelpText('after', EXAMPLES)
  command.action((addresses: readonly string[], { wait }: DrainFlags) =>
    host.run(command, async (deps) => drain(deps, await openMachines(deps, addresses), wait === true)),
  )
}

/** `muster machine resume` */
export function addMachineResume(parent: Command, host: CommandHost): void {
  const command = parent
    .command('resume')
    .description('Return drained machines to service')
    .argument('<machine...>', MACHINE_ADDRESS)
  command.action((addresses: readonly string[]) =>
    host.run(command, async (deps) => resume(deps, await openMachines(deps, addresses))),
  )
}

async function resume({ terminal }: CliDeps, { control, machines }: AddressedMachines): Promise<ExitCode> {
  const { name } = control.cluster
  const { revision } = await control.revise((current) => ({
    drained: drainedMachinesAfter(current, { machines, isDrained: false }),
  }))
  terminal.print(`Resumed ${machines.join(', ')}.`)
  terminal.printJson({ cluster: name, revision, machines, isDrained: false })
  return EXIT.done
}

async function drain(deps: CliDeps, { control, machines }: AddressedMachines, isWaiting: boolean): Promise<ExitCode> {
  const { terminal } = deps
  const { name } = control.cluster
  const { revision } = await control.revise((current) => ({
    drained: drainedMachinesAfter(current, { machines, isDrained: true }),
  }))
  if (isWaiting) await untilEmpty(deps, control, machines)
  else terminal.print(`Draining ${machines.join(', ')}. Check progress with "muster status ${name}".`)
  terminal.printJson({ cluster: name, revision, machines, isDrained: isWaiting })
  return EXIT.done
}

/** Waits until all the machines are drained. @throws {DeployError} no-such-machine - one of them has disappeared */
async function untilEmpty(
  { terminal, clock, signal }: CliDeps,
  control: ClusterControl,
  machines: readonly string[],
): Promise<void> {
  const { name } = control.cluster
  const left = new Set(machines)
  terminal.note(`Waiting for jobs on ${machines.join(', ')} to finish.`)
  try {
    for (;;) {
      const deployment = await control.deployment()
      for (const machine of left) {
        if (findMachine(deployment, machine).machine.maintenance !== 'drained') continue
        left.delete(machine)
        terminal.print(`${machine} is drained.`)
      }
      if (left.size === 0) return
      await clock.sleep(POLL_INTERVAL_MS, signal)
    }
  } catch (error) {
    if (isAbort(error))
      terminal.note(`Draining continues in the background. Check progress with "muster status ${name}".`)
    throw error
  }
}
