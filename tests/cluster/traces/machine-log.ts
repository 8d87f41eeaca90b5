import { startProgram } from '../../program.ts'
import type { Bed } from '../bed.ts'
import { lxcVariables } from '../machines.ts'

/** A machine as reported by its cloud. Times are in epoch milliseconds. */
export interface LoggedMachine {
  readonly name: string
  readonly createdAt: number
  /** Undefined while it exists. */
  readonly deletedAt: number | undefined
}

/** Tracks the machines that the clouds create and delete. */
export interface MachineLog extends AsyncDisposable {
  /** All machines created since the log started, in creation order. */
  machines(): readonly LoggedMachine[]
}

/** An event of LXD, as far as it is needed. */
interface LifecycleEvent {
  readonly timestamp: string
  readonly metadata: { readonly action: string; readonly source: string }
}

/** Starts recording events. */
export function startMachineLog(bed: Bed): MachineLog {
  const text = ['monitor', '--type=lifecycle', '--all-projects', '--format=json']
  const monitor = startProgram('lxc', text, { env: lxcVariables(bed) })
  return {
    machines: () => decodeMachines(monitor.stdout()),
    async [Symbol.asyncDispose]() {
      await monitor.stop()
    },
  }
}

/** @param text - LXD events, one per line; the last may be truncated. A deleted machine's name may be reused. */
export function decodeMachines(text: string): readonly LoggedMachine[] {
  const machines: LoggedMachine[] = []
  for (const line of text.slice(0, text.lastIndexOf('\n') + 1).split('\n')) {
    if (!/"instance-(created|deleted)"/.test(line)) continue
    const { timestamp, metadata } = JSON.parse(line) as LifecycleEvent
    const [, name = ''] = /instances\/([^?]+)/.exec(metadata.source) ?? []
    const at = Date.parse(timestamp)
    if (metadata.action === 'instance-created') machines.push({ name, createdAt: at, deletedAt: undefined })
    else {
      const index = machines.findLastIndex((machine) => machine.name === name)
      const machine = machines[index]
      if (machine !== undefined) machines[index] = { ...machine, deletedAt: at }
    }
  }
  return machines
}
