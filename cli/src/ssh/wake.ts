import { printable } from '@muster/protocol/encoding/printable.ts'
import { isWaitNotice, JOB_VARIABLE, NO_WAKE_VARIABLE, SLEEP_MESSAGES } from '@muster/protocol/wire/clusters/bastion.ts'
import type { CliDeps } from '../deps.ts'

/** Makes ssh fail on a sleeping cluster, and not count as use of one that is awake. */
export function withoutWaking(deps: CliDeps): CliDeps {
  return withVariable(deps, NO_WAKE_VARIABLE)
}

/** Makes a sleeping cluster boot a worker while its head wakes up. That worker never has a GPU. */
export function announcingJob(deps: CliDeps, { gpus }: { readonly gpus?: unknown }): CliDeps {
  return gpus === undefined ? withVariable(deps, JOB_VARIABLE) : deps
}

function withVariable(deps: CliDeps, name: string): CliDeps {
  const { environment } = deps
  return { ...deps, environment: { ...environment, childEnv: { ...environment.childEnv, [name]: '1' } } }
}

/** The state of a cluster, if sleep is why a login `withoutWaking` has failed. */
export function findSleepState(problem: string): 'asleep' | 'starting' | undefined {
  if (problem.endsWith(SLEEP_MESSAGES.asleep)) return 'asleep'
  return problem.endsWith(SLEEP_MESSAGES.waking) ? 'starting' : undefined
}

/** Finds the gateway's message that a login waits for its cluster, in the errors of ssh. */
export function findWakeNotice(errors: string): string | undefined {
  const line = errors.split(/\r?\n/).find(isWaitNotice)
  return line && printable(line)
}
