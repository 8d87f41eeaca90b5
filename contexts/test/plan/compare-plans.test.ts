import { expect, test } from 'vitest'
import { comparePlans } from '../../src/plan/compare-plans.ts'
import { planContext } from '../../src/plan/plan-context.ts'
import { decodeContext } from '../../src/userdata/decode.ts'
import { FACTS } from '../example-facts.ts'

const resourcesOf = (text: string) => planContext(decodeContext(text), FACTS).plan?.resources ?? []

test('two versions are compared by desired state, not by how they are written', () => {
  const first = '[hostname]\nhostname=desk\n[cernvm]\nenvironment=A=1,B=2\n[rootsshkeys]\n'
  const same = '# A comment\n[cernvm]\nenvironment=A=1, B=2\n[hostname]\nhostname = desk\n'
  expect(comparePlans(resourcesOf(first), resourcesOf(same))).toEqual([])
  const second = '[cernvm]\nenvironment=A=1,B=3\nusers=eve:eve:secret\n'
  const differences = comparePlans(resourcesOf(first), resourcesOf(second))
  const tokens = differences.map(({ change, summary }) => `${change} ${summary}`)
  expect(tokens.join('\n')).toMatch(/^added .*user eve/m)
  expect(tokens.join('\n')).toMatch(/^changed .*B=3.*was: .*B=2/m)
  expect(tokens.join('\n')).not.toContain('secret')
})

test('a removed service is not described as started', () => {
  const removed = comparePlans(resourcesOf('[cernvm]\nservices=squid\n'), [])
  expect(removed.map(({ summary }) => summary)).toContain('service squid (returns to its earlier state)')
})
