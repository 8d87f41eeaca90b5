import { appendFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { runSeeds } from './seed-runs.ts'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-seeds-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

/** @param behave - returns the problems for a seed */
async function runFive(behave: (seed: number) => readonly string[], isResumed: boolean) {
  const [ran, output]: [number[], string[]] = [[], []]
  const run = async (seed: number) => {
    ran.push(seed)
    const problems = behave(seed)
    return { problems: problems.length === 0 ? {} : { storm: [...problems] }, spentMs: { storm: 1 } }
  }
  const simulations = [{ name: 'storm', title: 'a storm' }]
  const options = {
    simulations,
    runners: [run],
    seeds: { first: 1, last: 5 },
    file: join(folder, 'seeds', 'storm.log'),
    isResumed,
  }
  const done = runSeeds({ ...options, report: (line) => output.push(line) })
  return { ran, output, result: await done.catch(() => undefined) }
}

test('a resumed run continues with the remaining seeds and retries the failed ones', async () => {
  const stopped = await runFive((seed) => {
    if (seed === 4) throw new Error('killed')
    return seed === 2 ? ['two heads'] : []
  }, false)
  expect(stopped).toMatchObject({ ran: [1, 2, 3, 4], output: ['FAILED: seed 2, storm: two heads'] })
  appendFileSync(join(folder, 'seeds', 'storm.log'), '0123 {"se')

  const resumed = await runFive((seed) => (seed === 5 ? ['no head'] : []), true)
  expect(resumed.ran).toEqual([2, 4, 5])
  expect(resumed.result).toMatchObject({
    rows: [{ what: 'a storm', numbers: { seeds: 5, wrong: 1 } }],
    failures: ['seed 5, storm: no head'],
  })
  expect((await runFive(() => [], true)).ran).toEqual([5])
  expect((await runFive(() => [], false)).ran).toEqual([1, 2, 3, 4, 5])
})
