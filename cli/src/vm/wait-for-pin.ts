import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '../cli-error.ts'
import type { CliWorld } from '../world.ts'
import { createTextOfConsole, lastPin } from './console-text.ts'
import { isOn, readConsoleLog } from './run-vm.ts'
import type { Vm } from './vm-folder.ts'

/** A processor that is emulated needs minutes for a boot, and the agent has to be fetched. */
const LIMIT_MS = 20 * 60_000
const LOOK_MS = 1000
/** Lines of the console that an error shows. */
const TAIL_LINES = 15
const STEP = /muster-bootstrap(?:\.sh)?(?:\[\d+\])?: (.+)/

/**
 * Waits until the agent shows a PIN on the console, and tells what happens meanwhile.
 *
 * @throws {CliError} vm-failed - it is off, or shows none for too long
 */
export async function waitForPin(world: CliWorld, vm: Vm): Promise<string> {
  const { terminal, clock, signal } = world
  const until = clock.monotonic() + LIMIT_MS
  terminal.note(`Booting ${vm.record.name}. Its console is written to ${join(vm.folder, 'console.log')}`)
  let told = 0
  for (;;) {
    const log = createTextOfConsole()(await readConsoleLog(vm))
    const pin = lastPin(log)
    if (pin !== undefined) return pin
    const steps = log.split('\n').flatMap((line) => STEP.exec(line)?.[1] ?? [])
    for (const step of steps.slice(told)) terminal.note(`  ${printable(step)}`)
    told = steps.length
    if (!(await isOn(vm))) throw failed(vm, 'has switched itself off', log)
    if (clock.monotonic() > until) throw failed(vm, `has shown no PIN for ${LIMIT_MS / 60_000} minutes`, log)
    await clock.sleep(LOOK_MS, signal)
  }
}

function failed({ record }: Vm, what: string, log: string): CliError {
  const tail = log.trimEnd().split('\n').slice(-TAIL_LINES)
  const shown = tail.map((line) => `  | ${printable(line)}`).join('\n')
  return new CliError('vm-failed', `${record.name} ${what}. The end of its console:\n${shown}`, {
    hint: 'The image needs cloud-init, a serial console, and a way to the coordinator. The machine was removed again.',
  })
}
