import { hideSecrets } from '@muster/contexts/resources/hide-secrets.ts'
import { addressOf } from '@muster/contexts/resources/resource.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { environmentFor, ROOT_ACCOUNT } from '@muster/runtime/process/system-environment.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { createTcpConnector } from '../../probes/connect-tcp.ts'
import { probeHttp } from '../../probes/probe-http.ts'
import { throwIfStopped } from '../apply-error.ts'
import type { TargetMachine } from '../machine.ts'
import { describeRun, keepOutput, OUTPUT_LIMIT } from '../programs/program-output.ts'
import { notDoneHere, type Performed, type ResourceHandler, type ResourceOf } from './handler.ts'

type Check = ResourceOf<'check'>

/** Pause between two attempts. */
const RETRY_MS = 1_000
/** Timeout of one request, so that a single lost connection does not use up a check's time. */
const REQUEST_TIMEOUT_MS = 10_000
/** Time that every attempt gets, even if the check's own time is nearly up. */
const MIN_ATTEMPT_MS = 2_000

/** Repeats a probe until it passes or its time is up. Only a real apply to the running system ever runs one. */
export const checkHandler: ResourceHandler<'check'> = {
  kind: 'check',
  async inspect(desired, { setting }) {
    if (!setting.isLive) {
      const reason = 'not checked: the target is not the running system'
      return { action: 'none', notDone: [{ reason, needsRoot: false, isSkipped: true }] }
    }
    if (desired.probe.type === 'command' && !setting.isRoot)
      return notDoneHere('the check was not run: it requires root', true)
    return {
      action: 'check',
      perform: (target) => (target.isPreview ? Promise.resolve(undefined) : run(desired, target)),
    }
  },
}

/** The result of one probe. `keep` saves a command's output, and returns the problem with its location. */
interface Attempt {
  readonly problem: string | undefined
  readonly isTimedOut?: boolean
  readonly keep?: () => Promise<string>
}

async function run(desired: Check, machine: TargetMachine): Promise<Performed | undefined> {
  const { clock, signal } = machine.setting
  const { name, hint, secrets = [] } = desired
  const timeoutSeconds = stretched(clock, desired.timeoutSeconds)
  const deadline = clock.monotonic() + timeoutSeconds * 1000
  let clearest: Attempt | undefined
  for (;;) {
    // The attempt stretches its own timeout.
    const leftMs = (deadline - clock.monotonic()) / stretched(clock, 1)
    const latest = await attempt(desired, machine, Math.max(MIN_ATTEMPT_MS, leftMs))
    throwIfStopped(signal)
    if (latest.problem === undefined) return undefined
    // An attempt that the deadline has cut short says less than an earlier one that ended by itself.
    if (clearest === undefined || latest.isTimedOut !== true) clearest = latest
    const { problem, keep } = clearest
    if (clock.monotonic() + RETRY_MS >= deadline) {
      const message = `the check ${name} did not pass within ${timeoutSeconds} s: ${(await keep?.()) ?? problem}`
      const shownHint = hint === undefined ? {} : { hint: hideSecrets(hint, secrets) }
      return { warnings: [{ code: 'check-failed', message: hideSecrets(message, secrets), ...shownHint }] }
    }
    await clock.sleep(RETRY_MS, signal).catch(() => throwIfStopped(signal))
  }
}

async function attempt(desired: Check, machine: TargetMachine, timeoutMs: number): Promise<Attempt> {
  const { probe } = desired
  const { clock, signal } = machine.setting
  if (probe.type === 'command') return attemptCommand(probe.command, addressOf(desired), machine, timeoutMs)
  const limit = timeoutSignal(clock, Math.min(timeoutMs, REQUEST_TIMEOUT_MS), signal)
  try {
    const [target, failure] =
      probe.type === 'http'
        ? [new URL(probe.url).host, await probeHttp(new URL(probe.url), limit.signal)]
        : [
            `${probe.host}:${probe.port}`,
            await createTcpConnector(clock)({ address: probe.host, port: probe.port }, limit.signal),
          ]
    return { problem: failure === undefined ? undefined : `${target}: ${failure}`, isTimedOut: limit.signal.aborted }
  } finally {
    limit.cancel()
  }
}

async function attemptCommand(
  command: string,
  address: string,
  machine: TargetMachine,
  timeoutMs: number,
): Promise<Attempt> {
  const { clock, signal } = machine.setting
  const result = await runProgram({
    // The command may contain secrets, so it stays out of the argument list and of its children's environment.
    argv: ['setpriv', '--pdeathsig', 'KILL', '/bin/sh', '-c', 'eval "$(cat)"'],
    input: command,
    env: environmentFor(ROOT_ACCOUNT),
    clock,
    timeoutMs,
    outputLimit: OUTPUT_LIMIT,
    signal,
  })
  if (result.exitCode === 0 && !result.isTimedOut) return { problem: undefined }
  return {
    problem: 'its command failed',
    isTimedOut: result.isTimedOut,
    async keep() {
      const kept = await keepOutput(machine, address, result)
      machine.recordRun(address, '', kept)
      return `its command ${describeRun(kept)}`
    },
  }
}
