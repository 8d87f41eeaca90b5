import { expect, test } from 'vitest'
import { formatTable } from './results.ts'

const MINUTE = 60_000

function ran(name: string, fromMinute: number, toMinute: number) {
  return { name, ms: (toMinute - fromMinute) * MINUTE, endedAt: toMinute * MINUTE, passed: 1, skipped: 0, failed: [] }
}

test('the elapsed time counts parallel tests once, and leaves out pauses and replaced results', () => {
  const results = [ran('b', 5, 10), ran('a', 0, 40), ran('c', 10, 50), ran('d', 50, 99), ran('d', 500, 520)]
  const format = (budget: number) => formatTable(results, ['a', 'b', 'c', 'd'], budget * MINUTE)
  expect(format(120)).toMatch(/70:00 minutes elapsed \(105:00 in all lanes\), of a budget of 120:00$/)
  expect(format(60)).toMatch(/budget of 60:00: OVER BUDGET by 10:00$/)
})
