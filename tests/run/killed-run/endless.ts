import { appendFileSync } from 'node:fs'
import { onTestFinished, test } from 'vitest'
import { startProgram } from '../../program.ts'

/** Writes the PIDs of its worker and of a child program, then runs until it is killed. */
test('runs until it is killed', async () => {
  const program = startProgram(process.execPath, ['-e', "console.log('up'); setInterval(() => undefined, 1000)"])
  onTestFinished(async () => void (await program.stop()))
  program.child.stdout?.once('data', () => {
    appendFileSync(process.env['MUSTER_PIDS'] ?? '', `${process.pid} ${program.pid}\n`)
  })
  await program.ended
})
