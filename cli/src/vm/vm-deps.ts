import type { VmDeps } from '@muster/local-vm/deps.ts'
import { connect, findServer, openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { programFinder } from '../platform/linux-programs.ts'
import { asStep, startSteps } from '../steps.ts'
import { version } from '../version.ts'

/** Connects the local-vm package to this CLI's sign-ins and terminal. */
export function vmDeps(deps: CliDeps): VmDeps {
  const { environment, clock, random, signal, terminal } = deps
  let printStep: ((text: string) => void) | undefined
  return {
    environment,
    clock,
    random,
    signal,
    version,
    connect: (server, token) => connect(deps, server, token),
    openServer: (server) => openServer({ ...deps, server }),
    findDefaultServer: () => findServer(deps).catch(() => undefined),
    findProgram: programFinder(deps),
    emit(event) {
      switch (event.type) {
        case 'step':
          printStep ??= startSteps(deps)
          return printStep(event.message)
        case 'note':
          return (printStep === undefined ? deps : asStep(deps)).terminal.note(event.message)
        case 'warning':
          return terminal.warn(event.message)
        case 'failure':
          return terminal.report(`\n${event.message}`, { step: event.step })
      }
    },
  }
}
