import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { writeAssignment } from '../../src/assignment/assignment-store.ts'
import { makeTree } from '../apply/tree-fixture.ts'
import { runAgent } from '../commands/agent-process.ts'

test('status describes the assignment, and shows neither context text nor secrets', async () => {
  const root = makeTree()
  const state = join(root, 'var/lib/muster')
  mkdirSync(state, { recursive: true, mode: 0o700 })
  const context = { name: 'condor-worker', version: 2, text: 'text-of-it' }
  const assignment = { digest: 'a'.repeat(64), context, secrets: { pool: 'Zk3-pool' }, isDraining: true }
  const outcome = { phase: 'configured', failures: 0, cuts: 0, summary: null } as const
  const move = { since: '2026-01-02T03:04:05.000Z', reason: 'disk errors' }
  await writeAssignment(state, { cluster: 'clu_a', assignment, outcome, move })
  const { stdout } = await runAgent(['status', '--root', root])
  expect(stdout).toMatch(/^assigned: +condor-worker, version 2: applied$/m)
  expect(stdout).toMatch(/^draining: +not accepting new work/m)
  expect(stdout).toMatch(/^move: +requested at .*: disk errors$/m)
  const json = await runAgent(['status', '--root', root, '--json'])
  expect(JSON.parse(json.stdout).assignment).toEqual({
    ...{ cluster: 'clu_a', context: { name: 'condor-worker', version: 2 }, phase: 'configured', summary: null },
    isDraining: true,
    move,
  })
  expect(stdout + json.stdout).not.toMatch(/Zk3-pool|text-of-it/)

  const waiting = {
    assignment: { ...assignment, isDraining: false },
    move: { ...move, status: { state: 'no-capacity' } },
  } as const
  await writeAssignment(state, { cluster: 'clu_a', outcome, ...waiting })
  expect((await runAgent(['status', '--root', root])).stdout).toMatch(
    /disk errors\n +Accepted, but no active cloud has capacity/,
  )
})
