import { drainedMachinesAfter, findMachine } from '@muster/clusters/operations/drain-machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { isAbort } from '../../cli-error.ts'
import type { ClusterControl } from '../../clusters/cluster-control.ts'
import { openCluster } from '../../clusters/cluster-control.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

const MACHINES = 'Machine names, such as worker-cern-3'
const EXAMPLES = `
Examples:
  muster cluster drain analysis worker-cern-3 --wait   # Wait until its jobs have finished
  muster cluster drain analysis worker-cern-0 worker-aws-1

A drained machine finishes its running jobs and accepts no new ones. It is neither deleted nor replaced, even if you
power it off, but it is the first to go in a scale-down. Use "muster cluster resume" to return it to service.`

/** Poll interval for `--wait`. */
const POLL_INTERVAL_MS = 2000

interface DrainFlags {
  readonly wait?: boolean
}

/** `muster cluster drain` */
export function addClusterDrain(parent: Command, host: CommandHost): void {
  const command = parent
    .command('drain')
    .description('Stop scheduling jobs on machines, for example for maintenance')
    .argument('<cluster>', 'Cluster name or ID')
    .argument('<machine...>', MACHINES)
    .option('-w, --wait', 'Wait until all running jobs have finished')
    .addHelpText('after', EXAMPLES)
  command.action((reference: string, machines: readonly string[], { wait }: DrainFlags) =>
    host.run(command, async (deps) => drain(deps, await openCluster(deps, reference), machines, wait === true)),
  )
}

/** `muster cluster resume` */
export function addClusterResume(parent: Command, host: CommandHost): void {
  const command = parent
    .command('resume')
    .description('Return drained machines to service')
    .argument('<cluster>', 'Cluster name or ID')
    .argument('<machine...>', MACHINES)
  command.action((reference: string, machines: readonly string[]) =>
    host.run(command, async (deps) => resume(deps, await openCluster(deps, reference), machines)),
  )
}

async function resume(
  { terminal }: CliDeps,
  { cluster: { name }, revise }: ClusterControl,
  machines: readonly string[],
): Promise<ExitCode> {
  const { revision } = await revise((current) => ({
    drained: drainedMachinesAfter(current, { machines, isDrained: false }),
  }))
  terminal.print(`Resumed ${machines.join(', ')}.`)
  terminal.printJson({ cluster: name, revision, machines, isDrained: false })
  return EXIT.done
}

async function drain(
  deps: CliDeps,
  control: ClusterControl,
  machines: readonly string[],
  isWaiting: boolean,
): Promise<ExitCode> {
  const { terminal } = deps
  const { name } = control.cluster
  const { revision } = await control.revise((current) => ({
    drained: drainedMachinesAfter(current, { machines, isDrained: true }),
  }))
  if (isWaiting) await untilEmpty(deps, control, machines)
  else terminal.print(`Draining ${machines.join(', ')}. Check progress with "muster cluster show ${name}".`)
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
      terminal.note(`Draining continues in the background. Check progress with "muster cluster show ${name}".`)
    throw error
  }
}
