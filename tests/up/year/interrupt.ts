import { expect } from 'vitest'
import type { Laptop } from '../laptop.ts'

/**
 * Repeats a command until it ends by itself. Each run is interrupted at the first step that no run has reached before,
 * by `kill -9` and Ctrl-C in turn.
 */
export async function interruptAtEachStep(laptop: Laptop, command: string) {
  const steps = new Set<string>()
  for (let runs = 0; runs < 40; runs++) {
    const program = laptop.start(`exec ${command}`)
    program.child.stderr?.on('data', () => {
      const step = program
        .stderr()
        .match(/(?<=^\[\d+:\d\d\] ).*(?=\n)/gm)
        ?.at(-1)
      if (step === undefined || steps.has(step) || program.child.killed) return
      steps.add(step)
      program.child.kill(runs % 2 === 0 ? 'SIGKILL' : 'SIGINT')
    })
    const { code, stdout, stderr } = await program.ended
    expect(stderr).not.toContain('error[')
    if (program.child.killed) continue
    expect(code, stderr).toBe(0)
    return { stdout, interruptions: runs }
  }
  throw new Error(`${command} never ended: ${[...steps].join('; ')}`)
}
