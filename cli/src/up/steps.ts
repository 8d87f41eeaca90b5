import { printable } from '@muster/protocol/encoding/printable.ts'
import type { CliDeps } from '../deps.ts'

/** Returns a function that prints a step with the time since this call: `[1:07] cern: Creating the network`. */
export function startSteps({ terminal, clock }: CliDeps): (text: string) => void {
  const startedAt = clock.monotonic()
  return (text) => {
    const seconds = Math.floor((clock.monotonic() - startedAt) / 1000)
    const time = `[${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}]`
    terminal.note(`${terminal.paint('dim', time, 'errors')} ${printable(text)}`)
  }
}

/** Runs another command as a step: its results become progress, so that only ours reach standard output. */
export function asStep(deps: CliDeps): CliDeps {
  const { terminal } = deps
  return {
    ...deps,
    terminal: { ...terminal, print: terminal.note, printText: terminal.note, printJson: () => undefined },
  }
}
