import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { checkIdentity } from '../../src/machine/detect-clone.ts'

/** Runs clone detection in a process that is killed right after a given step. */
const [, , root = '', stateDir = '', last = ''] = process.argv

await checkIdentity(
  {
    clock: systemClock,
    log: silentLog,
    onStep(step) {
      if (step === last) process.kill(process.pid, 'SIGKILL')
    },
  },
  { root, stateDir, signal: new AbortController().signal },
)
