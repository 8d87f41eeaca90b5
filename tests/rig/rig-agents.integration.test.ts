// @module-tag slow
import { expect, onTestFinished, test } from 'vitest'
import { type RunningProgram, startProgram } from '../program.ts'
import { startRigAgents } from './rig-agents.ts'

const EXPEL = { type: 'expel', cloud: 'a', peer: 'any' } as const

function startAgents(timeoutMs?: number) {
  const started: RunningProgram[] = []
  const start: typeof startProgram = (...args) => {
    const program = startProgram(...args)
    started.push(program)
    return program
  }
  const agents = startRigAgents({ start }, timeoutMs)
  onTestFinished(() => agents.stop())
  return { agents, child: started[0]?.child }
}

test('a command that throws in the stand-in fails with that error', async () => {
  await expect(startAgents().agents.send(EXPEL)).rejects.toThrow(/ended with 1.*received command 1.*a has no agent/s)
})

test('a stand-in that was killed is not taken for one that is silent', async () => {
  const { agents, child } = startAgents()
  child?.kill('SIGKILL')
  await expect(agents.send(EXPEL)).rejects.toThrow('ended with SIGKILL')
})

test('a silent stand-in is reported with the state of its threads', async () => {
  const { agents, child } = startAgents(500)
  child?.kill('SIGSTOP')
  await expect(agents.send(EXPEL)).rejects.toThrow(/Command 1 \(expel\) got no response.*T \(stopped\)/s)
})
