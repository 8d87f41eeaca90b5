import { JOB_VARIABLE, NO_WAKE_VARIABLE, SLEEP_MESSAGES } from '@muster/protocol/wire/clusters/bastion.ts'
import type { CliDeps } from '../deps.ts'

type WithEnvironment = Pick<CliDeps, 'environment'>

/** Makes ssh fail on a sleeping cluster, and not count as use of one that is awake. */
export function withoutWaking(deps: CliDeps): CliDeps {
  return withVariable(deps, NO_WAKE_VARIABLE)
}

/** Makes a sleeping cluster boot a worker while its head wakes up. That worker never has a GPU. */
export function announcingJob<Deps extends WithEnvironment>(deps: Deps, { gpus }: { readonly gpus?: unknown }): Deps {
  return gpus === undefined ? withVariable(deps, JOB_VARIABLE) : deps
}

function withVariable<Deps extends WithEnvironment>(deps: Deps, name: string): Deps {
  const { environment } = deps
  return { ...deps, environment: { ...environment, childEnv: { ...environment.childEnv, [name]: '1' } } }
}

/** The state of a cluster, if sleep is why a login `withoutWaking` has failed. */
export function findSleepState(problem: string): 'asleep' | 'starting' | undefined {
  if (problem.endsWith(SLEEP_MESSAGES.asleep)) return 'asleep'
  return problem.endsWith(SLEEP_MESSAGES.waking) ? 'starting' : undefined
}
