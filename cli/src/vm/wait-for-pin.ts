import { join } from 'node:path'
import { createConsoleFilter, lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { isOn, readConsoleLog } from './run-vm.ts'
import type { Vm } from './vm-folder.ts'

/** Timeout for the PIN to appear. An emulated boot takes minutes, and the agent must be downloaded too. */
const TIMEOUT_MS = 20 * 60_000
const POLL_INTERVAL_MS = 1000
/** Number of console lines to include in an error. */
const TAIL_LINES = 15
const STEP = /muster-bootstrap(?:\.sh)?(?:\[\d+\])?: (.+)/

/**
 * Waits for the agent to show a PIN on the console, printing bootstrap progress meanwhile.
 *
 * @throws {CliError} vm-failed - the VM powered off or timed out
 */
export async function waitForPin(deps: CliDeps, vm: Vm): Promise<string> {
  const { terminal, clock, signal } = deps
  const until = clock.monotonic() + TIMEOUT_MS
  terminal.note(`Booting ${vm.record.name}. Console log: ${join(vm.folder, 'console.log')}`)
  let printedSteps = 0
  for (;;) {
    const log = createConsoleFilter()(await readConsoleLog(vm))
    const pin = lastPin(log)
    if (pin !== undefined) return pin
    const steps = log.split('\n').flatMap((line) => STEP.exec(line)?.[1] ?? [])
    for (const step of steps.slice(printedSteps)) terminal.note(`  ${printable(step)}`)
    printedSteps = steps.length
    if (!(await isOn(vm))) throw failed(vm, 'powered off', log)
    if (clock.monotonic() > until) throw failed(vm, `did not show a PIN within ${TIMEOUT_MS / 60_000} minutes`, log)
    await clock.sleep(POLL_INTERVAL_MS, signal)
  }
}

function failed({ record }: Vm, what: string, log: string): CliError {
  const tail = log.trimEnd().split('\n').slice(-TAIL_LINES)
  const shown = tail.map((line) => `  | ${printable(line)}`).join('\n')
  return new CliError('vm-failed', `${record.name} ${what}. Last console output:\n${shown}`, {
    hint: 'The image needs cloud-init, a serial console and network access to the coordinator. The VM was deleted.',
  })
}
