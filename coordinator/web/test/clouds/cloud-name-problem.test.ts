import { expect, test } from 'vitest'
import { cloudNameProblem } from '../../src/clouds/cloud-name-problem.ts'

test.each(['', 'CERN', 'my cloud', '-a', 'a-', 'a'.repeat(64)])('%j is not a valid cloud name', (name) => {
  expect(cloudNameProblem(name)).toMatch(/\.$/)
})

test.each(['cern', 'my-laptop', '7'])('%j is a valid cloud name', (name) => {
  expect(cloudNameProblem(name)).toBeUndefined()
})
