import type { Clock } from '@muster/runtime/time/clock.ts'
import { VmError } from './hypervisor.ts'

/** Time for a resumed VM to retry the write that paused it. */
export const RETRY_WRITE_MS = 500
const POLL_MS = 200
/** A guest ignores the power button while it boots, so the button is pressed repeatedly, for two minutes in all. */
const BUTTON_PRESSES = 12
const BUTTON_INTERVAL_MS = 10_000
const POWER_OFF_TIMEOUT_MS = 60_000

/** The power controls of one VM. */
export interface PowerControls {
  isRunning(): Promise<boolean>
  pressButton(): Promise<unknown>
  powerOff(): Promise<unknown>
}

/** Implements `Hypervisor.stop`. */
export async function turnOff(
  clock: Clock,
  vm: PowerControls,
  mode: 'shutdown' | 'power-off',
  signal: AbortSignal,
): Promise<void> {
  const isOffAfter = async (action: () => Promise<unknown>, timeoutMs: number) => {
    // An action also fails if the VM turns off at that moment, so its error counts only if the VM stays on.
    const [outcome] = await Promise.allSettled([action()])
    const deadline = clock.monotonic() + timeoutMs
    do {
      if (!(await vm.isRunning())) return true
      await clock.sleep(POLL_MS, signal)
    } while (clock.monotonic() < deadline)
    if (outcome.status === 'rejected') throw outcome.reason
    return false
  }
  if (!(await vm.isRunning())) return
  for (let presses = 0; mode === 'shutdown' && presses < BUTTON_PRESSES; presses++) {
    if (await isOffAfter(vm.pressButton, BUTTON_INTERVAL_MS)) return
  }
  if (await isOffAfter(vm.powerOff, POWER_OFF_TIMEOUT_MS)) return
  throw new VmError('hypervisor-failed', 'The VM did not power off', { hint: 'Try again, or end its process.' })
}

/** The error of `Hypervisor.resume`. */
export function pausedByFullDisk(): VmError {
  return new VmError('disk-full', "The VM is paused because this computer's disk is full", {
    hint: 'Free some space, and run the command again. The VM continues where it paused.',
  })
}
